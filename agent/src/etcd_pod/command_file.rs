//! The file `command`: read with suspicion, removed once it is obeyed or refused. Small files in one directory.

use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::Path;

use lifeboat_master::data_volume::command_result::REINITIALIZE;
use lifeboat_master::host::optional_file::none_if_missing;
use rustix::fs::OFlags;

/// More than any command; the rest is not read.
const LONGEST: u64 = 256;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CommandFileContent {
    /// Nothing, or a file that is still empty.
    Nothing,
    Reinitialize,
    Refused {
        content: String,
        words: String,
    },
}

pub fn read_command(path: &Path) -> io::Result<CommandFileContent> {
    let Some(metadata) = none_if_missing(path.symlink_metadata())? else { return Ok(CommandFileContent::Nothing) };
    let refused = |words: &str| Ok(CommandFileContent::Refused { content: String::new(), words: words.to_owned() });
    if !metadata.is_file() {
        return refused("the command file is not a regular file");
    }
    if metadata.uid() != 0 && metadata.uid() != rustix::process::geteuid().as_raw() {
        return refused("the command file belongs neither to root nor to the user that etcd runs as");
    }
    // It may have been replaced since: links are not followed, and a pipe does not block.
    let flags = (OFlags::NOFOLLOW | OFlags::NONBLOCK).bits();
    let file = File::options().read(true).custom_flags(i32::try_from(flags).unwrap_or(0)).open(path)?;
    let mut content = String::new();
    if file.take(LONGEST).read_to_string(&mut content).is_err() {
        return refused("the command file is not text");
    }
    Ok(match content.trim() {
        // Whoever writes it is not done: a shell makes the file first and fills it then.
        "" => CommandFileContent::Nothing,
        REINITIALIZE => CommandFileContent::Reinitialize,
        other => CommandFileContent::Refused {
            content: other.to_owned(),
            words: format!("unknown command; the only supported command is {REINITIALIZE:?}"),
        },
    })
}

/// Takes the file away, whatever it is; a directory with something in it stays.
pub fn remove_command(path: &Path) {
    if std::fs::remove_file(path).is_err() {
        let _ = std::fs::remove_dir(path);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_one_word_in_a_plain_file_is_a_command() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("command");
        assert_eq!(read_command(&path).unwrap(), CommandFileContent::Nothing);
        for (content, expected) in [
            ("", CommandFileContent::Nothing),
            ("\n", CommandFileContent::Nothing),
            (" reinitialize\n", CommandFileContent::Reinitialize),
        ] {
            std::fs::write(&path, content).unwrap();
            assert_eq!(read_command(&path).unwrap(), expected, "{content:?}");
        }
        for content in ["restore", "reinitialize now", "rm -rf /", &"x".repeat(10_000)] {
            std::fs::write(&path, content).unwrap();
            assert!(matches!(read_command(&path).unwrap(), CommandFileContent::Refused { .. }), "{content:?}");
        }
        std::fs::write(&path, [0xff, 0xfe]).unwrap();
        assert!(matches!(read_command(&path).unwrap(), CommandFileContent::Refused { .. }));
    }

    #[test]
    fn links_directories_and_strangers_are_refused_and_go() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("command");
        let real = dir.path().join("real");
        std::fs::write(&real, "reinitialize").unwrap();
        std::os::unix::fs::symlink(&real, &path).unwrap();
        assert!(matches!(read_command(&path).unwrap(), CommandFileContent::Refused { .. }));
        remove_command(&path);
        assert!(!path.exists() && real.exists());
        std::fs::create_dir(&path).unwrap();
        assert!(matches!(read_command(&path).unwrap(), CommandFileContent::Refused { .. }));
        remove_command(&path);
        assert!(!path.exists());
        if rustix::process::geteuid().is_root() {
            std::fs::write(&path, "reinitialize").unwrap();
            std::os::unix::fs::chown(&path, Some(12_345), None).unwrap();
            assert!(matches!(read_command(&path).unwrap(), CommandFileContent::Refused { .. }));
        }
    }
}
