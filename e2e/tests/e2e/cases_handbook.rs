//! The tutorial and the how-tos, typed from their text, and what they say that one sees. Only sample names, IDs and
//! addresses are replaced. `handbook.rs` sees to it that no block of commands is left out.

mod administrator;
mod backups;
mod nodes;
mod restores;

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::Stdio;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::pages::{commands, marked_text};
use lifeboat_testbed::{Testbed, TestbedNode};
use serde_json::Value;
use tokio::process::{Child, Command};

const ON_A_MASTER: &str = include_str!("../../../docs/how-to/on-a-master.md");

/// Long enough for a second round of a `kubectl wait --timeout=2m` in a loop.
const LIMIT: Duration = Duration::from_secs(300);
/// There is no kubelet here to carry out `kubectl -n NAMESPACE exec POD --`; typed on the pod's master, this does.
const EXEC: &str = r#"kubectl() { if [ "$3" = exec ]; then command "${@:6}"; else command kubectl "$@"; fi; }"#;

/// A shell in which lines were typed; the first that fails ends it.
struct Terminal {
    shell: Child,
    screen: PathBuf,
}

impl Terminal {
    fn open(bed: &Testbed, mut bash: Command, lines: &[String]) -> Result<Self> {
        static COUNT: AtomicUsize = AtomicUsize::new(0);
        println!("$ {}", lines.join("\n$ "));
        // From a file: the tutorial looks for a master among the command lines of all processes.
        let script = bed.dir().join(format!("typed-{}.sh", COUNT.fetch_add(1, Ordering::Relaxed)));
        fs::write(&script, format!("set -eo pipefail\n{}\n", lines.join("\n")))?;
        let screen = script.with_extension("log");
        let file = File::create(&screen)?;
        bash.arg(script).stdin(Stdio::null()).stdout(file.try_clone()?).stderr(file).kill_on_drop(true);
        Ok(Self { shell: bash.spawn()?, screen })
    }

    /// As root on a master, in `/root`, with the program in the path as the manual has it.
    fn on_master(bed: &Testbed, node: &TestbedNode, lines: &[String]) -> Result<Self> {
        let path = commands(ON_A_MASTER, "validate").remove(0);
        let before = [format!("{path} KUBECONFIG=/etc/kubernetes/admin.conf; cd")];
        Self::open(bed, node.command("bash"), &[&before, lines].concat())
    }

    fn shown(&self) -> Result<String> {
        Ok(fs::read_to_string(&self.screen)?)
    }

    async fn ended(mut self, code: i32) -> Result<String> {
        let ended = tokio::time::timeout(LIMIT, self.shell.wait()).await;
        let shown = self.shown()?;
        print!("{shown}");
        let status = ended.with_context(|| format!("it hangs: {shown}"))??;
        ensure!(status.code() == Some(code), "{status} instead of {code}: {shown}");
        Ok(shown)
    }
}

fn line(text: &str) -> Vec<String> {
    vec![text.to_owned()]
}

/// Puts real values in place of a page's samples, each of which must be there.
fn filled(mut lines: Vec<String>, values: &[(&str, &str)]) -> Vec<String> {
    for (sample, value) in values {
        assert!(lines.iter().any(|line| line.contains(sample)), "{sample:?} is not in {lines:?}");
        lines = lines.iter().map(|line| line.replace(sample, value)).collect();
    }
    lines
}

/// Tests have no terminal, so `--yes` answers the question of the last command.
fn confirmed(mut lines: Vec<String>) -> Vec<String> {
    lines.last_mut().expect("a command").push_str(" --yes");
    lines
}

/// The command that applies a block of YAML.
fn applied(page: &str, mark: &str) -> Vec<String> {
    line(&format!("kubectl apply -f - <<'YAML'\n{}YAML", marked_text(page, mark)))
}

fn see(shown: &str, texts: &[&str]) -> Result<()> {
    texts.iter().try_for_each(|text| {
        ensure!(shown.contains(text), "{text:?} is not in: {shown}");
        Ok(())
    })
}

/// Checks that a page quotes a text, and that the output has it: whoever rewords the message must update the page.
fn see_quoted(page: &str, shown: &str, text: &str) -> Result<()> {
    ensure!(page.contains(text), "the page does not quote {text:?}");
    see(shown, &[text])
}

/// A block whose `etcdctl` is the function that another one defines.
fn with_etcdctl(defined: Vec<String>, lines: Vec<String>) -> Vec<String> {
    [line(EXEC), defined[..1].to_vec(), lines].concat()
}

/// How many rows of a table have all these cells.
fn rows_with(shown: &str, cells: &[&str]) -> usize {
    shown.lines().filter(|row| cells.iter().all(|cell| row.split_whitespace().any(|one| one == *cell))).count()
}

fn word_after<'s>(shown: &'s str, before: &str) -> Result<&'s str> {
    let word = shown.rsplit_once(before).and_then(|(_, rest)| rest.split_whitespace().next());
    Ok(word.with_context(|| format!("nothing after {before:?} in: {shown}"))?.trim_matches(['`', '.', ':']))
}

fn text_at<'v>(object: &'v Value, pointer: &str) -> Result<&'v str> {
    object.pointer(pointer).and_then(Value::as_str).with_context(|| format!("no {pointer} in {object:#}"))
}
