//! Generates the reference page of a binary from its command line.

use std::path::Path;

use clap::{Arg, Command};

/// Options that at least this many commands have in common are listed only once.
const SHARED_BY: usize = 3;

/// Fails if `docs/reference/FILE_NAME` is not `head` followed by the description of every visible command. With
/// `LIFEBOAT_WRITE_REFERENCE=1` (`make gen`), writes the page first.
pub fn check_reference_page(mut root: Command, head: &str, file_name: &str) {
    root.build();
    let page = page(&root, head);
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/reference").join(file_name);
    if std::env::var_os("LIFEBOAT_WRITE_REFERENCE").is_some() {
        std::fs::write(&path, &page).unwrap();
    }
    let current = std::fs::read_to_string(&path).unwrap_or_default();
    assert!(current == page, "docs/reference/{file_name} is out of date: run `make gen`");
}

struct Section<'c> {
    /// The words after the name of the binary.
    words: Vec<&'c str>,
    command: &'c Command,
    /// Without those that it inherits.
    arguments: Vec<&'c Arg>,
}

/// Options that exactly the same commands have.
struct SharedOptions<'c> {
    title: String,
    /// Indexes of sections.
    users: Vec<usize>,
    options: Vec<&'c Arg>,
}

fn page(root: &Command, head: &str) -> String {
    let mut sections = Vec::new();
    collect_sections(root, &[], &mut sections);
    let groups = shared_options(&sections);
    let mut page = head.to_owned();
    if let Some(text) = root.get_after_help() {
        page += &format!("\n{text}\n");
    }
    let globals: Vec<&Arg> = root.get_arguments().filter(|argument| is_documented(argument)).collect();
    if !globals.is_empty() {
        page += &format!("\n## Global options\n{}", table(&globals));
    }
    let binary = root.get_bin_name().unwrap_or(root.get_name());
    for (index, section) in sections.iter().enumerate() {
        let shared: Vec<&SharedOptions<'_>> = groups.iter().filter(|group| group.users.contains(&index)).collect();
        page += &section_text(binary, section, &shared);
    }
    if !groups.is_empty() {
        page += "\n## Shared options\n";
    }
    for SharedOptions { title, users, options } in &groups {
        let users: Vec<String> = users.iter().map(|index| format!("`{}`", sections[*index].words.join(" "))).collect();
        page += &format!("\n### {title}\n\nAccepted by {}.\n{}", users.join(", "), table(options));
    }
    page
}

fn collect_sections<'c>(parent: &'c Command, words: &[&'c str], sections: &mut Vec<Section<'c>>) {
    for command in parent.get_subcommands().filter(|command| !command.is_hide_set() && command.get_name() != "help") {
        let is_inherited = |argument: &Arg| {
            argument.is_global_set() && parent.get_arguments().any(|other| other.get_id() == argument.get_id())
        };
        let arguments = command.get_arguments().filter(|argument| is_documented(argument) && !is_inherited(argument));
        let words = [words, &[command.get_name()]].concat();
        sections.push(Section { words: words.clone(), command, arguments: arguments.collect() });
        collect_sections(command, &words, sections);
    }
}

fn is_documented(argument: &Arg) -> bool {
    let is_built_in = matches!(argument.get_action(), clap::ArgAction::Help | clap::ArgAction::Version);
    !argument.is_hide_set() && !is_built_in
}

fn shared_options<'c>(sections: &[Section<'c>]) -> Vec<SharedOptions<'c>> {
    let rows: Vec<Vec<String>> =
        sections.iter().map(|section| section.arguments.iter().map(|argument| row(argument)).collect()).collect();
    let mut groups: Vec<SharedOptions<'c>> = Vec::new();
    for (index, section) in sections.iter().enumerate() {
        for (option, text) in section.arguments.iter().zip(&rows[index]).filter(|(option, _)| !option.is_positional()) {
            let users: Vec<usize> = (0..rows.len()).filter(|user| rows[*user].contains(text)).collect();
            if users.len() < SHARED_BY || users[0] != index {
                continue;
            }
            match groups.iter_mut().find(|group| group.users == users) {
                Some(group) => group.options.push(option),
                None => groups.push(SharedOptions { title: String::new(), users, options: vec![option] }),
            }
        }
    }
    // A link would be no shorter than a single option.
    groups.retain(|group| group.options.len() > 1);
    let mut titles: Vec<String> = Vec::new();
    for group in &mut groups {
        let title = format!("`{}` and related options", flag(group.options[0]));
        let earlier = titles.iter().filter(|other| **other == title).count();
        group.title = if earlier == 0 { title.clone() } else { format!("{title} ({})", earlier + 1) };
        titles.push(title);
    }
    groups
}

fn section_text(
    binary: &str,
    Section { words, command, arguments }: &Section<'_>,
    shared: &[&SharedOptions<'_>],
) -> String {
    let name = words.join(" ");
    let about = command.get_long_about().or(command.get_about()).map(ToString::to_string).unwrap_or_default();
    let mut text = format!("\n{} {name}\n\n{}\n", "#".repeat((words.len() + 1).min(6)), sentence(&about));
    if command.get_subcommands().all(|command| command.is_hide_set() || command.get_name() == "help") {
        let positionals = arguments.iter().filter(|argument| argument.is_positional()).map(|argument| {
            let more = if matches!(argument.get_action(), clap::ArgAction::Append) { "..." } else { "" };
            let name = value_name(argument) + more;
            if argument.is_required_set() { format!(" {name}") } else { format!(" [{name}]") }
        });
        let options = if arguments.iter().all(|argument| argument.is_positional()) { "" } else { " [OPTIONS]" };
        text += &format!("\n```text\n{binary} {name}{}{options}\n```\n", positionals.collect::<String>());
    }
    let is_shared =
        |argument: &Arg| shared.iter().flat_map(|group| &group.options).any(|one| row(one) == row(argument));
    text += &table(&arguments.iter().copied().filter(|argument| !is_shared(argument)).collect::<Vec<_>>());
    let links = shared.iter().map(|group| {
        let flags: Vec<String> = group.options.iter().map(|option| format!("`{}`", flag(option))).collect();
        format!("[{}](#{})", flags.join(", "), anchor(&group.title))
    });
    if !shared.is_empty() {
        text += &format!("\nShared options: {}.\n", links.collect::<Vec<_>>().join("; "));
    }
    if let Some(more) = command.get_after_long_help().or(command.get_after_help()) {
        text += &format!("\n```text\n{}\n```\n", more.to_string().trim_end());
    }
    text
}

/// As GitHub derives it from a heading.
fn anchor(title: &str) -> String {
    title.replace(|character: char| !character.is_alphanumeric() && !" -_".contains(character), "").replace(' ', "-")
}

/// clap removes the full stop from the end of a short description.
fn sentence(text: &str) -> String {
    let text = text.trim_end();
    if text.is_empty() || text.ends_with(['.', ']']) { text.to_owned() } else { format!("{text}.") }
}

fn flag(option: &Arg) -> String {
    let short = || option.get_short().map(|short| format!("-{short}"));
    option.get_long().map(|long| format!("--{long}")).or_else(short).unwrap_or_default()
}

fn value_name(argument: &Arg) -> String {
    argument.get_value_names().map_or_else(|| argument.get_id().as_str().to_uppercase(), |names| names.join(" "))
}

fn table(arguments: &[&Arg]) -> String {
    if arguments.is_empty() {
        return String::new();
    }
    format!(
        "\n| Argument | Meaning |\n|---|---|\n{}",
        arguments.iter().map(|argument| row(argument)).collect::<String>()
    )
}

fn row(argument: &Arg) -> String {
    let short = argument.get_short().map(|short| format!("-{short}"));
    let mut name =
        short.into_iter().chain(argument.get_long().map(|long| format!("--{long}"))).collect::<Vec<_>>().join(", ");
    let help = argument.get_long_help().or(argument.get_help()).map(ToString::to_string).unwrap_or_default();
    let mut meaning = sentence(&help.split_whitespace().collect::<Vec<_>>().join(" "));
    if argument.get_action().takes_values() {
        name = format!("{name} {}", value_name(argument));
        let values = argument.get_possible_values();
        let values: Vec<&str> =
            values.iter().filter(|value| !value.is_hide_set()).map(|value| value.get_name()).collect();
        if !values.is_empty() {
            meaning += &format!(" One of `{}`.", values.join("`, `"));
        }
        let defaults: Vec<_> = argument.get_default_values().iter().map(|value| value.to_string_lossy()).collect();
        if !defaults.concat().is_empty() && !argument.is_hide_default_value_set() {
            meaning += &format!(" [default: `{}`]", defaults.join("`, `"));
        }
    }
    if let Some(variable) = argument.get_env().filter(|_| !argument.is_hide_env_set()) {
        meaning += &format!(" [environment: `{}`]", variable.display());
    }
    if argument.is_required_set() && !argument.is_positional() {
        meaning += " [required]";
    }
    format!("| `{}` | {} |\n", name.trim(), meaning.trim().replace('|', "\\|"))
}
