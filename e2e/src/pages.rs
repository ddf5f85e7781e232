//! The how-to pages as a person follows them: tests type each block of commands that is marked `<!-- try: … -->`, and
//! add only what the prose asks for between them (copy a file, wait). A block that cannot run on the process tier says
//! why in `<!-- not tried: … -->`; `tests/handbook.rs` allows no block without one of the two.

use std::time::Duration;

use anyhow::{Context, Result};
use lifeboat_testbed::TestbedNode;

use crate::masters::{TestMasters, kill_removed_pod};

/// A fenced block of a page.
#[derive(Debug)]
pub struct CodeBlock {
    /// The line of its opening fence, from 1.
    pub line: usize,
    pub language: String,
    /// The comment in the line above it: `try: MARK`, or `not tried: REASON`.
    pub comment: Option<String>,
    /// Without the indentation of its list item.
    pub text: String,
}

pub fn code_blocks(page: &str) -> Vec<CodeBlock> {
    let (mut blocks, mut above, mut lines) = (vec![], "", page.lines().enumerate());
    while let Some((index, line)) = lines.next() {
        if let Some(language) = line.trim_start().strip_prefix("```") {
            let indentation = line.len() - line.trim_start().len();
            let inside = lines.by_ref().map(|(_, line)| line).take_while(|line| line.trim() != "```");
            let text = inside.map(|line| format!("{}\n", line.get(indentation..).unwrap_or_default())).collect();
            let comment = above.trim().strip_prefix("<!-- ").and_then(|rest| rest.strip_suffix(" -->"));
            let (language, comment) = (language.to_owned(), comment.map(str::to_owned));
            blocks.push(CodeBlock { line: index + 1, language, comment, text });
        }
        above = line;
    }
    blocks
}

/// The text of a block of a page, by its mark.
///
/// # Panics
/// The page has no such block.
pub fn marked_text(page: &str, mark: &str) -> String {
    let comment = Some(format!("try: {mark}"));
    let block = code_blocks(page).into_iter().find(|block| block.comment == comment);
    block.unwrap_or_else(|| panic!("no block {mark:?}")).text
}

/// The commands of a block of a page, by its mark: what stands behind a prompt, `#` or `$`, with its indented further
/// lines and its document up to `YAML`. Every other line is output.
///
/// # Panics
/// The page has no such block, or nothing is to be typed in it.
pub fn commands(page: &str, mark: &str) -> Vec<String> {
    let text = marked_text(page, mark).replace("\\\n", " ");
    let (mut typed, mut lines) = (vec![], text.lines().peekable());
    while let Some(line) = lines.next() {
        let Some(command) = line.strip_prefix("# ").or_else(|| line.strip_prefix("$ ")) else { continue };
        let mut whole = vec![command];
        if command.ends_with("<<'YAML'") {
            whole.extend(lines.by_ref().take_while(|line| *line != "YAML").chain(["YAML"]));
        }
        whole.extend(std::iter::from_fn(|| lines.next_if(|line| line.starts_with(' '))));
        typed.push(whole.join("\n"));
    }
    assert!(!typed.is_empty(), "nothing to type in {mark:?}");
    typed
}

/// Types them on a master, in one shell, and gives what they say; the first that fails ends it.
pub async fn type_commands(masters: &TestMasters, node: &TestbedNode, commands: &[String]) -> Result<String> {
    let mut lines = vec!["set -e".to_owned(), "PATH=/opt/lifeboat/bin:/root/bin:$PATH".to_owned()];
    for command in commands {
        println!("{} # {command}", node.name);
        lines.push(command.clone());
    }
    let ended = masters.run_program(node, "bash", &["-c", &lines.join("\n")]).await?.done();
    let said = ended.with_context(|| format!("{commands:?}"))?;
    Ok(said.out + &said.err)
}

/// Types a block of a page on every master.
pub async fn enter_on_all(masters: &TestMasters, page: &str, mark: &str) -> Result<()> {
    for node in masters.nodes() {
        type_commands(masters, node, &commands(page, mark)).await?;
    }
    Ok(())
}

/// Types the step that stops a control plane, and waits until it has; `etcd` is what its pod is called.
pub async fn stop_by(masters: &TestMasters, page: &str, etcd: &str) -> Result<()> {
    enter_on_all(masters, page, "stop, every master").await?;
    for node in masters.nodes() {
        for pod in ["kube-apiserver", "kube-controller-manager", "kube-scheduler"] {
            kill_removed_pod(node, pod).await?;
        }
        node.pod_gone(etcd, Duration::from_secs(40)).await?;
    }
    Ok(())
}
