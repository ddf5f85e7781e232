//! Variables of a container as the kubelet sets them: in order, each with those before it in place of their `$(NAME)`.
//! Pure.

use std::collections::BTreeMap;

/// How much variables may add to one value. Each variable can double the one before it.
const MAX_SUBSTITUTED_BYTES: usize = 16 << 10;
/// The most unresolved variables that are reported for one value. Each report quotes the value.
const MAX_REPORTS: usize = 8;

pub type ContainerEnvironment = BTreeMap<String, EnvValue>;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EnvValue {
    Literal(String),
    /// Holds another variable whose value is not in the manifest; that stands there as it was written.
    Partly(String),
    /// From a field of the pod or another object; not in the manifest.
    Elsewhere,
}

pub fn value_after(before: &ContainerEnvironment, text: &str) -> EnvValue {
    let mut unknown = Vec::new();
    let value = expand(text, before, &mut unknown);
    if unknown.is_empty() { EnvValue::Literal(value) } else { EnvValue::Partly(value) }
}

/// `$(NAME)` as the kubelet expands it; `$$` is a dollar; a name that is not known stays as it is written.
pub fn expand(text: &str, variables: &ContainerEnvironment, unknown: &mut Vec<String>) -> String {
    let mut expanded = String::with_capacity(text.len());
    let mut rest = text;
    let (mut substituted, max_reports) = (0, unknown.len() + MAX_REPORTS);
    let after_last_name = text.rfind(')').map_or(text.len(), |at| text.len() - at - 1);
    let mut report = |message: &dyn Fn() -> String| {
        if unknown.len() < max_reports {
            unknown.push(message());
        }
    };
    while let Some(at) = rest.find('$') {
        expanded.push_str(&rest[..at]);
        let after = &rest[at + 1..];
        if let Some(escaped) = after.strip_prefix('$') {
            expanded.push('$');
            rest = escaped;
        } else if after.len() > after_last_name
            && let Some((name, tail)) = after.strip_prefix('(').and_then(|open| open.split_once(')'))
        {
            let variable = variables.get(name);
            if let Some(EnvValue::Literal(value) | EnvValue::Partly(value)) = variable {
                substituted += value.len();
            }
            match variable {
                Some(_) if substituted > MAX_SUBSTITUTED_BYTES => {
                    let limit = MAX_SUBSTITUTED_BYTES >> 10;
                    report(&|| format!("variables such as $({name}) add more than {limit} KiB to one value"));
                    expanded.push_str(&format!("$({name})"));
                }
                Some(EnvValue::Literal(value)) => expanded.push_str(value),
                Some(EnvValue::Partly(value)) => {
                    report(&|| value_from_message(&format!("part of $({name}) in {text:?}")));
                    expanded.push_str(value);
                }
                Some(EnvValue::Elsewhere) => {
                    report(&|| value_from_message(&format!("$({name}) in {text:?}")));
                    expanded.push_str(&format!("$({name})"));
                }
                None => expanded.push_str(&format!("$({name})")),
            }
            rest = tail;
        } else {
            expanded.push('$');
            rest = after;
        }
    }
    expanded.push_str(rest);
    expanded
}

pub fn value_from_message(what: &str) -> String {
    format!(
        "{what} gets its value from valueFrom, which Lifeboat cannot resolve: set the value directly in the manifest"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_variable_holds_those_before_it() {
        let mut variables = ContainerEnvironment::from([("IP".to_owned(), EnvValue::Elsewhere)]);
        for (name, text, expected) in [
            ("HOST", "m1", EnvValue::Literal("m1".into())),
            ("NAME", "etcd-$(HOST)", EnvValue::Literal("etcd-m1".into())),
            ("EARLY", "$(LATE)", EnvValue::Literal("$(LATE)".into())),
            ("LATE", "$$(HOST)", EnvValue::Literal("$(HOST)".into())),
            ("URL", "https://$(IP):2380", EnvValue::Partly("https://$(IP):2380".into())),
            ("URLS", "$(URL),http://$(HOST):1", EnvValue::Partly("https://$(IP):2380,http://m1:1".into())),
        ] {
            let value = value_after(&variables, text);
            assert_eq!(value, expected, "{name}");
            variables.insert(name.to_owned(), value);
        }
        // A dollar that was escaped once is text from then on.
        assert_eq!(expand("$(LATE)", &variables, &mut Vec::new()), "$(HOST)");
    }

    #[test]
    fn variables_that_double_each_other_stay_small() {
        let mut variables = ContainerEnvironment::from([("A".to_owned(), EnvValue::Literal("x".to_owned()))]);
        for _ in 0..100 {
            variables.insert("A".to_owned(), value_after(&variables, "$(A)$(A)"));
        }
        assert!(matches!(&variables["A"], EnvValue::Partly(value) if value.len() < 2 * MAX_SUBSTITUTED_BYTES));
    }
}
