//! Checks the records of a WAL file as etcd does at its start (server/storage/wal/decoder.go). Pure.
//!
//! A frame is a length (u64 LE, with the padding in its top byte) and a protobuf `Record {type, crc, data}`. The
//! CRC-32C runs over the data of all records.

const SECTOR: usize = 512;
/// The record that carries the checksum over from the previous file.
const CRC_RECORD: u64 = 4;

/// Whether a record has a wrong checksum that a power failure cannot explain. etcd repairs a torn or truncated last
/// record itself, so anything that is not understood counts as the end of the log.
pub fn has_damaged_record(file: &[u8]) -> bool {
    let (mut offset, mut crc) = (0, 0);
    while let Some((record, padding)) = frame(file, offset) {
        let Some((kind, expected, data)) = parse_record(record) else { return false };
        let start = offset + 8;
        crc = if kind == CRC_RECORD { expected } else { crc32c(crc, data) };
        offset = start + record.len() + padding;
        if crc != expected {
            return !has_empty_sector(file.get(start..offset).unwrap_or(record), start);
        }
    }
    false
}

fn frame(file: &[u8], offset: usize) -> Option<(&[u8], usize)> {
    let (length, rest) = file.get(offset..)?.split_first_chunk::<8>()?;
    let length = u64::from_le_bytes(*length);
    let size = usize::try_from(length & (u64::MAX >> 8)).ok().filter(|size| *size > 0)?;
    let padding = if length >> 63 == 1 { usize::try_from((length >> 56) & 7).ok()? } else { 0 };
    Some((rest.get(..size)?, padding))
}

fn parse_record(record: &[u8]) -> Option<(u64, u32, &[u8])> {
    let (kind, rest) = varint(record.strip_prefix(&[0x08])?)?;
    let (crc, rest) = rest.strip_prefix(&[0x10]).map_or(Some((0, rest)), varint)?;
    let crc = u32::try_from(crc).ok()?;
    if rest.is_empty() {
        return Some((kind, crc, rest));
    }
    let (length, data) = varint(rest.strip_prefix(&[0x1a])?)?;
    (usize::try_from(length) == Ok(data.len())).then_some((kind, crc, data))
}

fn varint(bytes: &[u8]) -> Option<(u64, &[u8])> {
    let (number, rest) = bytes.split_at(bytes.iter().take(10).position(|byte| byte & 0x80 == 0)? + 1);
    Some((number.iter().rev().fold(0, |value, byte| (value << 7) | u64::from(byte & 0x7f)), rest))
}

/// WAL files are allocated as zeros, so a sector that was never written is empty.
fn has_empty_sector(record: &[u8], offset: usize) -> bool {
    let (first, rest) = record.split_at(record.len().min(SECTOR - offset % SECTOR));
    std::iter::once(first).chain(rest.chunks(SECTOR)).any(|sector| sector.iter().all(|byte| *byte == 0))
}

fn crc32c(crc: u32, data: &[u8]) -> u32 {
    let mut digest = crc_fast::Digest::new_with_init_state(crc_fast::CrcAlgorithm::Crc32Iscsi, u64::from(!crc));
    digest.update(data);
    // A CRC-32 has 32 bits.
    u32::try_from(digest.finalize()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use lifeboat_etcd::server::{LINES, RealEtcd};
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn the_checksum_continues_across_records() {
        assert_eq!(crc32c(crc32c(crc32c(0, b"1234"), b""), b"56789"), 0xe306_9283);
    }

    #[tokio::test]
    async fn a_changed_byte_is_damage_and_a_torn_write_is_not() {
        for line in LINES {
            let server = RealEtcd::start(line, &[]).await;
            server.client().await.inner().put("marker", "x".repeat(4 * SECTOR), None).await.unwrap();
            let path = server.data_dir.path().join("data/member/wal/0000000000000000-0000000000000000.wal");
            let mut file = std::fs::read(path).unwrap();
            assert!(!has_damaged_record(&file), "{line}");
            let sector = (memchr::memmem::find(&file, b"marker").unwrap() + SECTOR).next_multiple_of(SECTOR);
            assert!(!has_damaged_record(&file[..sector]), "{line}");
            file[sector] ^= 1;
            assert!(has_damaged_record(&file), "{line}");
            file[sector..sector + SECTOR].fill(0);
            assert!(!has_damaged_record(&file), "{line}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(70), ..Default::default() })]

        #[test]
        fn arbitrary_records_never_panic(length in 0_u64..40, top: u8, body: Vec<u8>) {
            let length = (length | (u64::from(top) << 56)).to_le_bytes();
            has_damaged_record(&[&length[..], &[0x08, 2, 0x10], &body].concat());
        }
    }
}
