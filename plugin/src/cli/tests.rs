use std::ffi::OsString;

use clap::CommandFactory;
use proptest::prelude::*;

use super::*;
use crate::failure::CommandFailure;

fn invocation(line: &str) -> Invocation {
    Invocation::parse(format!("kubectl-lifeboat {line}").split_whitespace().map(OsString::from).collect())
}

fn parse(line: &str) -> Result<PluginCli, clap::Error> {
    invocation(line).current
}

fn scheduled_run(cli: PluginCli) -> Option<(Option<String>, bool)> {
    let PluginCommand::Schedule(ScheduleCommand::Run(run)) = cli.command else { return None };
    Some((run.schedule, run.wait))
}

#[test]
fn the_command_line_is_consistent() {
    PluginCli::command().debug_assert();
}

#[test]
fn the_guesses_of_kubectl_and_velero_users_are_accepted() {
    for line in [
        "backup get",
        "get backups -o wide",
        "get -o json backups",
        "backup create before-upgrade --from-schedule daily --wait",
        "create backup before-upgrade",
        "backup logs b",
        "describe backup latest --schedule daily",
        "backup verify latest",
        "backup download --at 2h",
        "backup rm b --confirm",
        "backup pin b",
        "backup protect b",
        "unprotect b",
        "health",
        "verify latest",
        "repair m1",
        "restore latest",
        "restore --to 2h",
        "backup open latest --for 1d --node m1",
        "open b --master m1",
        "schedule suspend daily",
        "get backup-locations",
        "restore get",
        "restore create --at 10m -y",
        "restore create back --from-backup b --wait",
        "member repair m1 --dry-run",
        "member repair m1 --yes --wait --timeout 10m",
        "member repair m1 --yes --detach",
        "recover latest secret/a --yes",
        "version --client -o json",
    ] {
        let parsed = parse(line).unwrap_or_else(|error| panic!("{line}: {error}"));
        assert_eq!(scheduled_run(parsed), None, "{line}");
    }
}

#[test]
fn backup_without_a_verb_runs_a_schedule() {
    for (line, schedule, wait) in [
        ("backup", None, false),
        ("backup -w", None, true),
        ("-n x backup --wait --context c daily", Some("daily"), true),
    ] {
        let Invocation { current, released } = invocation(line);
        assert!(released.is_none(), "{line}");
        assert_eq!(scheduled_run(current.unwrap()), Some((schedule.map(str::to_owned), wait)), "{line}");
    }
    assert!(parse("backups").is_err() && parse("backups daily").is_err());
}

#[test]
fn a_verb_can_be_a_schedule_only_in_a_line_that_release_0_2_accepted() {
    let schedule = |line: &str| invocation(line).released.map(|released| released.schedule);
    for (line, expected) in [
        ("backup list", Some("list")),
        ("backup -n x ls --wait", Some("ls")),
        ("backup -w help", Some("help")),
        ("list restores", Some("restores")),
        ("backup list -o json", None),
        ("backup delete b", None),
        ("backups list", None),
        ("get backup", None),
        ("list daily", None),
        ("list restores -o json", None),
    ] {
        assert_eq!(schedule(line).as_deref(), expected, "{line}");
    }
    assert!(matches!(parse("list restores").unwrap().command, PluginCommand::Restore(_)));
}

#[test]
fn commands_that_the_plugin_lacks_say_what_to_run_instead() {
    for (line, instead) in [
        ("schedule create daily --schedule=@daily", "kind: EtcdBackupSchedule\nmetadata:\n  name: daily\n"),
        ("create backup-location", "kind: EtcdBackupLocation"),
        ("-n x delete schedules daily", "kubectl -n x delete etcdbackupschedule daily"),
        ("location rm offsite", "delete etcdbackuplocation offsite"),
        ("restore delete back", "restore cancel back"),
        ("restore check", "lifeboat restore check"),
        ("download latest -o a.db", "--file"),
        ("install", "helm install"),
        ("rebuild --help", "lifeboat rebuild --help"),
        ("etcd restore --file a;b", "lifeboat etcd restore --file 'a;b'"),
        ("restore join CODE", "lifeboat restore join CODE"),
        ("backup verify --file a.db", "lifeboat backup verify --file a.db"),
        ("restore approve --file a.db", "lifeboat restore approve --file a.db"),
        ("restore create r --from-backup b --include-namespaces shop --yes", "lifeboat recover b -n shop"),
        ("restore create r --from-schedule s --selector=a=b", "recover latest --schedule s -l a=b -n NAMESPACE"),
        ("--context c restore plan b --include-resources cm --include-namespaces x,y", "c recover b cm/NAME -n y"),
        ("backup create b --include-namespaces shop", "all of etcd"),
        ("restore create --file a.db", "lifeboat restore create --file a.db"),
    ] {
        let error = parse(line).unwrap_err();
        assert!(error.exit_code() == 2 && error.to_string().contains(instead), "{line}: {error}");
    }
}

#[test]
fn flags_of_kubectl_may_stand_anywhere_behind_the_plugins_name() {
    for line in
        ["-n backups --context prod status", "status --context prod -n backups", "backup -n backups get --context prod"]
    {
        let ConnectionArguments { namespace, context, .. } = parse(line).unwrap().connection;
        assert_eq!((namespace.as_deref(), context.as_deref()), (Some("backups"), Some("prod")), "{line}");
    }
}

#[test]
fn a_namespace_is_that_of_the_objects_wherever_it_stands() {
    for line in [
        "-n shop recover --opened k",
        "recover --opened k -n shop",
        "diff --opened k cm/a --namespace=shop",
        "backup diff latest -n shop",
    ] {
        assert_eq!(parse(line).unwrap().connection.namespace.as_deref(), Some("shop"), "{line}");
    }
}

#[test]
fn backups_are_told_from_objects_by_the_slash() {
    let taken = |line: &str| {
        let PluginCommand::Diff(DiffArguments { mut selection, .. }) = parse(line).unwrap().command else {
            panic!("{line}")
        };
        let shown = |backup: &BackupSelector| {
            format!("{}{}", backup.name().unwrap(), if backup.filter.is_set() { "*" } else { "" })
        };
        let backups = selection.take_backups()?;
        Ok((backups.iter().map(shown).collect::<Vec<_>>().join(" "), selection.objects.join(" ")))
    };
    let found = |backups: &str, objects: &str| Ok::<_, CommandFailure>((backups.to_owned(), objects.to_owned()));
    assert_eq!(taken("diff a b -n shop"), found("a b", ""));
    assert_eq!(taken("diff cm/x --opened k cm/y"), found("", "cm/x cm/y"));
    assert_eq!(taken("diff --from-backup a cm/x"), found("a", "cm/x"));
    assert_eq!(taken("diff --at 2h cm/x"), found("latest*", "cm/x"));
    assert_eq!(taken("diff a latest --schedule s"), found("a latest*", ""));
    for line in ["diff a cm/x -l b=c", "diff a --at 2h"] {
        assert!(matches!(taken(line), Err(CommandFailure::Usage(_))), "{line}");
    }
}

#[test]
fn contradictory_flags_and_invalid_values_are_refused() {
    for line in [
        "recover b --approve -o yaml",
        "recover b --yes -o yaml",
        "recover b --approve --dry-run",
        "restore plan --from-backup b --identity-secret age",
        "restore plan --from-backup b --identity-secret age/key --identity-file /root/age.txt",
        "restore plan --from-backup b --member m1",
        "restore plan --member m1 --lost m2",
        "restore plan b --yes",
        "pin b --reason=",
        "open b --for 25h",
        "open b --for 5s",
        "open b --for 1",
    ] {
        assert!(parse(line).is_err(), "{line}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(33), ..Default::default() })]

    #[test]
    fn a_schedule_of_any_name_can_be_run_as_in_release_0_2(
        name in "[a-z][a-z0-9-]{0,8}|list|get|create|delete|rm|logs|help|retention|backup",
        before in "(-w |--wait |-n x )?",
    ) {
        let Invocation { current, released } = invocation(&format!("backup {before}{name}"));
        let cli = released.map_or_else(|| current.unwrap(), |released| released.cli);
        prop_assert_eq!(scheduled_run(cli), Some((Some(name), before.contains('w'))));
    }
}
