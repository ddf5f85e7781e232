//! Every public item of the four libraries of release 0.1.0 is still found at its path: this file compiles.
#![allow(unused_imports, reason = "importing them is the test")]

#[test]
fn the_released_names_of_crds_resolve() {
    {
        use lifeboat_crds::{
            API_VERSION, Assignment, BackupId, Condition, ConditionStatus, ConditionType, EtcdBackup,
            EtcdBackupLocation, EtcdBackupLocationSpec, EtcdBackupLocationStatus, EtcdBackupSchedule,
            EtcdBackupScheduleSpec, EtcdBackupScheduleStatus, EtcdBackupSpec, EtcdBackupStatus, EtcdMember,
            EtcdMemberStatus, EtcdRestore, EtcdRestoreSpec, EtcdRestoreStatus, Execution, GROUP, Manifest, NodeName,
            OPERATOR_FIELD_MANAGER, ObjectName, Quantity, Reason, Task, TaskError, Time, VERSION, whole_seconds,
        };
    }
    {
        use lifeboat_crds::backup::{
            ArchiveFacts, BackupResult, Compression, DeletionFacts, EtcdBackupSpec, EtcdBackupStatus, Expiry,
            ExpiryDecision, FailedAttempt, Limits, MemberPolicy, PinFacts, Source, Verification, VerificationLevel,
        };
    }
    {
        use lifeboat_crds::condition::{Condition, ConditionStatus, Shown, find, is_true, merge_conditions};
    }
    {
        use lifeboat_crds::document::{DocumentError, Envelope, FORMAT_VERSION, canonical_json, digest, exact_digest};
    }
    {
        use lifeboat_crds::finding::{PlannedTerms, code_of_plan, kind_of, without_approval};
    }
    {
        use lifeboat_crds::generate::{GenerateError, definitions, yaml_files};
    }
    {
        use lifeboat_crds::handbook::pages;
    }
    {
        use lifeboat_crds::identifier::{BackupId, InvalidBackupId, NodeName, agent_field_manager, pass_id, pass_time};
    }
    {
        use lifeboat_crds::journal::{
            Down, Entry, Inodes, JOURNAL_FORMAT, Journal, JournalError, MemberRecord, Record, Source, WalInodes,
            decode, encode,
        };
    }
    {
        use lifeboat_crds::label::{
            ALLOW_OTHER_CLUSTER, DELETE_ARCHIVE, IMPORTED, KUBELET_RESTART, PIN, RECREATED, RUN_NOW, SCHEDULE, SLOT,
            TAKE_OVER, TOLD, TRUST,
        };
    }
    {
        use lifeboat_crds::layout::{
            DIRECTORY_MARK, PROBE, backup_prefix, backups_prefix, data, data_name, expired, is_archive, manifest,
            owner, part_of_backup, pin,
        };
    }
    {
        use lifeboat_crds::location::{
            AccessMode, AlteredArchive, ArchiveSummary, CatalogPass, CatalogReport, DirectoryLocation, Encryption,
            EtcdBackupLocationSpec, EtcdBackupLocationStatus, LocationResult, MOST_OWNERS, ObjectLock, ObjectLockMode,
            Owner, S3Location, ServerSideEncryption, ServerSideEncryptionType, Sight, take_over,
        };
    }
    {
        use lifeboat_crds::mac::{
            DocumentKind, MacError, Placed, RestoreKey, Subject, open, open_decision, seal, stamp,
        };
    }
    {
        use lifeboat_crds::manifest::{
            Manifest, ManifestArchive, ManifestCluster, ManifestMember, ManifestObject, ManifestSnapshot,
            ManifestVerification, SealedManifest,
        };
    }
    {
        use lifeboat_crds::mark::{
            Claim, Decision, Mark, MarkStep, NodeOutcome, Outcome, Reason, ServedFacts, Verdict, decision_key,
            mark_key, marks_prefix, order_key, outcome_key, slot_key, slot_of_key, slots_prefix,
        };
    }
    {
        use lifeboat_crds::marker::{
            Expired, ExpiredDocument, OwnerDocument, OwnerRecord, Pin, PinDocument, TakenOver,
        };
    }
    {
        use lifeboat_crds::member::{
            Agreement, Certificates, Divergence, EtcdMemberSpec, EtcdMemberStatus, FreeBytes, LastRestore, MemberFacts,
            UnreachableLocation,
        };
    }
    {
        use lifeboat_crds::order::{
            ActiveSlot, ApprovalTerms, Order, OrderDocument, OrderedBackup, OrderedMember, OrderedRequest,
            OrderedSafety, OrderedTimeouts, ReceivedOrder, SlotDocument,
        };
    }
    {
        use lifeboat_crds::quantity::Quantity;
    }
    {
        use lifeboat_crds::reference::{KeySelector, ObjectName};
    }
    {
        use lifeboat_crds::restore::{
            AffectedVolumes, ArchiveReference, ClusterRestore, DataLoss, Decryption, EtcdRestoreSpec,
            EtcdRestoreStatus, Finding, KubeletRestarts, LatestBackup, ListedMember, MemberEnd, MemberPlan,
            MemberReport, MemberRestore, NodeProgress, OrderReport, PlanReport, PlannedBackup, PlannedMember,
            ResourceChanges, RestartKubelets, RestorePlan, RestoreResult, RestoreSource, RestoreTimeouts, SafetyBackup,
            Workers,
        };
    }
    {
        use lifeboat_crds::schedule::{
            BackupTemplate, ConcurrencyPolicy, EtcdBackupScheduleSpec, EtcdBackupScheduleStatus, History, Retained,
            Retention, TemplateMetadata,
        };
    }
    {
        use lifeboat_crds::signing::{
            Domain, INSTALLATION_SECRET, KeyError, KeyId, KnownKeys, PublicKey, SIGNING_KEY, SIGNING_PUB,
            SignatureState, SigningKey,
        };
    }
    {
        use lifeboat_crds::work::{Assignment, Execution, Task, TaskError};
    }
}

#[test]
fn the_released_names_of_protocol_resolve() {
    {
        use lifeboat_protocol::{
            Decision, Effect, KEEP_TIME_EVERY, Ledger, Next, Observed, Phase, Seat, Seats, Terms, Wait, decide,
            is_time_due,
        };
    }
    {
        use lifeboat_protocol::guard::{
            Boot, Guard, GuardSeen, HoldReason, JournalSeen, OrderFacts, OrdersSeen, STORE_PATIENCE, decide_guard,
            may_boot,
        };
    }
    {
        use lifeboat_protocol::hand::{Judgement, Word, judge};
    }
    {
        use lifeboat_protocol::ledger::{Attempts, Ledger, LedgerError, Phase};
    }
    {
        use lifeboat_protocol::member::{
            AFTER_STOP, CATCH_UP, ClusterSeen, Lock, MemberEffect, MemberEtcd, MemberHost, MemberLedger, MemberNext,
            MemberSeen, MemberWait, OtherMember, OwnEntry, PlacedMember, QuorumRefusal, decide_member,
        };
    }
    {
        use lifeboat_protocol::next::{Clients, Decision, Effect, Next, Side, Tree, Wait};
    }
    {
        use lifeboat_protocol::observed::{
            ControlPlane, DecisionSeen, Etcd, Failure, Freshness, Host, Lies, Locks, Marks, Observed, OrderSeen,
            Placed, Reading, Staging, Store, Wishes,
        };
    }
    {
        use lifeboat_protocol::seat::{MOST_MEMBERS, Seat, Seats};
    }
    {
        use lifeboat_protocol::start::{
            Approved, Ignored, OrderThere, Progress, Refusal, Seal, SealSeen, SlotProof, SlotSeen, SlotState, Start,
            StartSeen, decide_seal, decide_start, slot_is_over, slot_state, slot_without,
        };
    }
    {
        use lifeboat_protocol::terms::{PREPARE_DEADLINE, Terms, TermsError};
    }
}

#[test]
fn the_released_names_of_snapshot_resolve() {
    {
        use lifeboat_snapshot::{
            Content, ContentHash, Database, DatabaseVerifier, Facts, HashKv, HashKvError, KeyVersion, KeysError, Level,
            MemoryScratch, Options, SEEN_BYTES, Scratch, SnapshotError, SnapshotMember, Verifier, WAL_HEAD_BYTES,
            WalHead, newest_transaction, parse_wal_head, verify_reader, visit_keys,
        };
    }
}

#[test]
fn the_released_names_of_storage_resolve() {
    {
        use lifeboat_storage::{
            Checksum, Checksums, Creation, Credentials, DIRECTORY_RESERVE_PERCENT, DirectoryStore, ErrorClass, Fault,
            FaultyStore, KeyError, ListCursor, ListPage, ListRequest, ListedObject, MemoryStore, ObjectBody, ObjectKey,
            ObjectLock, ObjectLockMode, ObjectMeta, ObjectStore, ObjectStream, Operation, Part, PartReceipt,
            PendingUpload, Put, PutMode, RetryPolicy, S3Config, S3Store, ServerSideEncryption, StoreError, Timeouts,
            Upload, create_once, probe_conditional_create, retry,
        };
    }
    {
        use lifeboat_storage::conformance::{BrokenPromise, run};
    }
}
