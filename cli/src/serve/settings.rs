//! The settings of `raftctl serve`: those of its file, overridden by those of its command line.

use std::collections::BTreeMap;
use std::path::Path;

use clap::ValueEnum;
use libraft::{Credentials, GroupOptions, NodeOptions};
use libraft_shared::{Argument, Language, Options, Refusal, Value, units};
use toml::Spanned;

use super::ServeArguments;
use super::log::LogFormat;
use crate::keys::{BackupKeyArguments, ClusterKeyArguments, KEY_VARIABLE};
use crate::result::CliResult;

#[derive(Default)]
pub struct Settings {
    node: NodeOptions,
    pub group: GroupOptions,
    pub catalog: bool,
    pub http_address: Option<String>,
    pub cluster_keys: ClusterKeyArguments,
    pub backup_keys: BackupKeyArguments,
    pub log_format: LogFormat,
    pub verbose: bool,
    /// The file and the line of each setting that comes from there.
    places: BTreeMap<String, String>,
}

impl Settings {
    pub fn of(arguments: &ServeArguments) -> CliResult<Settings> {
        let mut settings = Settings { group: GroupOptions::new(1), ..Settings::default() };
        if let Some(path) = &arguments.config {
            settings.read_file(path)?;
        }
        settings.take_flags(arguments)?;
        for option in &arguments.options {
            settings.take_option(option)?;
        }
        settings.check().map_err(|error| settings.with_place(error.to_string()))?;
        Ok(settings)
    }

    /// Reads the cluster key. The environment supplies one only if nothing else does.
    pub fn node(&self) -> CliResult<NodeOptions> {
        let node = self.node.clone();
        if !node.cluster_key.is_empty() || !node.cluster_keys.is_empty() {
            return Ok(node);
        }
        let Some(keys) = self.cluster_keys.read()? else { return Ok(node) };
        // A certificate stays, so that the node reports the conflict.
        let NodeOptions { certificate, private_key, authorities, .. } = node.clone();
        let node = node.with_credentials(Credentials::ClusterKey(keys));
        Ok(NodeOptions { certificate, private_key, authorities, ..node })
    }

    pub fn has_own_credentials(&self) -> bool {
        !matches!(self.node.credentials(), Ok(None))
    }

    pub fn backup_key(&self) -> CliResult<String> {
        match self.group.backup_key.as_str() {
            "" => self.backup_keys.read(),
            keys => Ok(keys.to_string()),
        }
    }

    fn read_file(&mut self, path: &Path) -> CliResult<()> {
        let file = path.display();
        let bytes = std::fs::read(path).map_err(|error| format!("cannot read {file}: {error}"))?;
        let (text, _, has_errors) = encoding_rs::UTF_8.decode(&bytes);
        let place = |at: usize| {
            let before = text.bytes().take(at).filter(|byte| *byte == b'\n');
            format!("{file}, line {}", before.count() + 1)
        };
        if let (true, Some(at)) = (has_errors, text.find(char::REPLACEMENT_CHARACTER)) {
            return Err(format!("{}: it is not UTF-8", place(at)).into());
        }
        // The error's own text would quote the line, which may hold a key.
        let table: BTreeMap<Spanned<String>, toml::Value> =
            toml::from_str(&text).map_err(|error| {
                format!("{}: {}", place(error.span().map_or(0, |span| span.start)), error.message())
            })?;
        for (name, value) in table {
            let place = place(name.span().start);
            let written = name.get_ref();
            let name = match written.as_str() {
                "members" => "initial_members".to_string(),
                "group" => "group_id".to_string(),
                name => name.replace('-', "_"),
            };
            self.take_setting(&name, value).map_err(|error| {
                let error =
                    error.to_string().replace(&format!("`{name}`"), &format!("`{written}`"));
                format!("{place}: {error}")
            })?;
            self.places.insert(name, place);
        }
        Ok(())
    }

    fn take_setting(&mut self, name: &str, value: toml::Value) -> CliResult<()> {
        let are_members = name == "initial_members";
        if let (true, Some(members)) = (are_members, value.as_table())
            && let Some(other) = members.keys().find(|id| id.parse::<u64>().is_err())
        {
            return Err(format!("`{other}` is no node id: put options above [members]").into());
        }
        if name.ends_with("directory")
            && value.as_str().is_some_and(|it| it.starts_with(['~', '$']))
        {
            return Err("no shell expands this path: write it in full".into());
        }
        self.set(name, from_toml(value)).map_err(|refusal| refusal.error)?;
        if are_members {
            let initial_members = self.group.initial_members.clone();
            GroupOptions { initial_members, ..GroupOptions::new(1) }.check()?;
        }
        Ok(())
    }

    fn take_flags(&mut self, flags: &ServeArguments) -> CliResult<()> {
        let text = |text: &Option<String>| text.clone().map(Value::Text);
        let path = |path: &Option<std::path::PathBuf>| path.clone().map(Value::Path);
        let number = |number: Option<u64>| number.map(|it| Value::Number(it.into()));
        let flag = |is_set: bool| is_set.then_some(Value::Flag(true));
        // The variable is there for other commands, and may name another node.
        let variable = std::env::var_os("LIBRAFT_DIRECTORY").map(Into::into);
        let is_overruled = self.places.contains_key("directory") && flags.directory == variable;
        for (name, value) in [
            ("cluster", text(&flags.cluster)),
            ("node_id", number(flags.node_id)),
            ("directory", if is_overruled { None } else { path(&flags.directory) }),
            ("group_id", number(flags.group)),
            ("store_directory", path(&flags.store_directory)),
            ("catalog", flag(flags.catalog)),
            ("witness", flag(flags.witness)),
            ("listen_address", text(&flags.listen_address)),
            ("advertised_address", text(&flags.advertised_address)),
            ("cluster_key_file", path(&flags.cluster_keys.cluster_key_file)),
            ("backup_key_file", path(&flags.backup_keys.backup_key_file)),
            ("http_address", text(&flags.http_address)),
            ("backup_to", text(&flags.backup_to)),
            ("restore_from", text(&flags.restore_from)),
            ("verbose", flag(flags.verbose)),
        ] {
            if let Some(value) = value {
                self.set(name, value).map_err(|refusal| refusal.error)?;
            }
        }
        if !flags.members.is_empty() {
            self.group.initial_members.clone_from(&flags.members);
            self.places.remove("initial_members");
        }
        if !flags.join.is_empty() {
            self.group.join.clone_from(&flags.join);
        }
        self.log_format = flags.log_format.unwrap_or(self.log_format);
        Ok(())
    }

    /// A command line has no types, so the option gets the reading of its text that fits it.
    fn take_option(&mut self, option: &str) -> CliResult<()> {
        let (name, text) = option.split_once('=').ok_or("write --option NAME=VALUE")?;
        if matches!(name, "cluster_key" | "cluster_keys" | "backup_key")
            || name == "join_key" && !Path::new(text).is_file()
            || text.contains("PRIVATE KEY")
        {
            let advice = format!("use a file, or {KEY_VARIABLE} for the cluster key");
            return Err(format!("other users can read a command line: {advice}").into());
        }
        let typed = text.parse().map(Value::Number).or_else(|_| text.parse().map(Value::Flag));
        let result = match typed.map(|value| self.set(name, value)) {
            Ok(Err(refusal)) if !refusal.is_type_error => Err(refusal),
            Ok(Ok(())) => Ok(()),
            _ => self.set(name, Value::Text(text.to_string())),
        };
        result.map_err(|refusal| refusal.error.into())
    }

    fn set(&mut self, name: &str, mut value: Value) -> Result<(), Refusal> {
        let must_be = |form: &str| {
            let message = format!("`{name}` must be {form}");
            libraft::Error::rejected(libraft::Code::InvalidArgument, message)
        };
        if let Value::Text(text) = &value
            && let Some(number) = units::for_option(name, text)
        {
            value = Value::Number(number.map_err(must_be)?.into());
        }
        self.places.remove(name);
        let argument = Argument { language: Language::C, name, value };
        match name {
            "catalog" => self.catalog = argument.read()?,
            "verbose" => self.verbose = argument.read()?,
            "http_address" => self.http_address = Some(argument.read()?),
            "cluster_key_file" => self.cluster_keys.cluster_key_file = Some(argument.read()?),
            "backup_key_file" => self.backup_keys.backup_key_file = Some(argument.read()?),
            "log_format" => {
                let format = LogFormat::from_str(&argument.read::<String>()?, true);
                self.log_format = format.map_err(|_| must_be("text or json"))?;
            }
            _ if NodeOptions::NAMES.contains(&name) => self.node.set(argument)?,
            _ => self.group.set(argument)?,
        }
        Ok(())
    }

    fn check(&self) -> CliResult<()> {
        let Settings { node, group, .. } = self;
        let has_address = node.listen_address != NodeOptions::default().listen_address;
        let has_key = !node.cluster_key.is_empty() || !node.cluster_keys.is_empty();
        for (is_wrong, message) in [
            (node.cluster.is_empty(), "`cluster` is missing"),
            (node.node_id == 0, "`node_id` is missing, or 0"),
            (
                !has_address && !node.advertised_address.is_empty(),
                "`advertised_address` needs `listen_address`",
            ),
            (self.catalog && group.restore_from.is_some(), "`catalog` excludes `restore_from`"),
            (self.catalog && group.witness, "`catalog` excludes `witness`"),
            (has_key && self.cluster_keys.is_file(), "`cluster_key_file` excludes `cluster_key`"),
            (
                !group.backup_key.is_empty() && self.backup_keys.is_file(),
                "`backup_key_file` excludes `backup_key`",
            ),
        ] {
            if is_wrong {
                return Err(message.into());
            }
        }
        Ok(node.check().and(group.check())?)
    }

    /// Adds the line of the first setting that a message names.
    fn with_place(&self, message: String) -> String {
        match message.split('`').skip(1).step_by(2).find_map(|name| self.places.get(name)) {
            Some(place) => format!("{place}: {message}"),
            None => message,
        }
    }
}

fn from_toml(value: toml::Value) -> Value {
    match value {
        toml::Value::String(text) => Value::Text(text),
        toml::Value::Integer(number) => Value::Number(number.into()),
        toml::Value::Float(number) => Value::Float(number),
        toml::Value::Boolean(flag) => Value::Flag(flag),
        toml::Value::Datetime(_) => Value::Other("a date".to_string()),
        toml::Value::Array(values) => Value::List(values.into_iter().map(from_toml).collect()),
        toml::Value::Table(table) => {
            Value::Map(table.into_iter().map(|(name, value)| (name, from_toml(value))).collect())
        }
    }
}
