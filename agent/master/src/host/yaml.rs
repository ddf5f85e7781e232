//! Parses YAML within the limits for input files.

use lifeboat_cli::input::check_structure;
use serde::de::{DeserializeOwned, Error as _};
use serde_norway::{Deserializer, Error};

/// Parses a text that contains one document.
pub fn parse_yaml<T: DeserializeOwned>(text: &str) -> Result<T, Error> {
    T::deserialize(yaml_documents(text)?)
}

/// The documents of a text. Stop at the first error: the iterator repeats it indefinitely.
pub fn yaml_documents(text: &str) -> Result<Deserializer<'_>, Error> {
    // A byte order mark would shift the columns of the first line.
    let text = text.trim_start_matches('\u{feff}');
    check_structure(text).map_err(Error::custom)?;
    Ok(Deserializer::from_str(text))
}
