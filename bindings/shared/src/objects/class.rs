//! How a program's class stands to the class that has last written the state.

use std::collections::BTreeSet;

use libraft::machine::ClassFit;
use serde::{Deserialize, Serialize};

type Names = BTreeSet<String>;

/// What the state must know of a class.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Class {
    /// Only one language can read the records.
    pub language: String,
    /// The number of its last migration, or 0.
    pub version: u64,
    /// The oldest version from which it has all migrations.
    pub version_min: u64,
    /// The attributes that its constructor sets.
    pub attributes: Names,
    /// The attributes whose initial values are in the class, and so not in the state.
    pub defaults: Names,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct StoredClass {
    /// That of the last leader.
    pub class: Class,
    /// The attributes that have had their initial value. One that a command deletes stays deleted.
    pub initialised: Names,
}

impl StoredClass {
    /// What follows `stored` when `class` leads.
    pub fn after(stored: Option<&StoredClass>, class: &Class) -> StoredClass {
        let mut initialised = class.attributes.clone();
        initialised.extend(stored.iter().flat_map(|stored| stored.initialised.iter().cloned()));
        StoredClass { class: class.clone(), initialised }
    }

    /// The attributes of `class` that have yet to get their initial value.
    pub fn lacks(&self, class: &Class) -> Vec<String> {
        class.attributes.difference(&self.initialised).cloned().collect()
    }

    /// `has_record` says whether the state holds a value of an attribute.
    pub fn fit(&self, class: &Class, has_record: impl Fn(&str) -> bool) -> ClassFit {
        let Class { language, version, .. } = &self.class;
        let why = if *language != class.language {
            format!("the state is that of an object in {language}")
        } else if *version > class.version {
            format!("the state has had migration {version}, which this class lacks")
        } else if *version < class.version_min {
            format!("the state needs migration {}, which this class no longer has", version + 1)
        } else if *version < class.version {
            return ClassFit::Migrates;
        } else if let Some(why) = self.rename_in(class, has_record).refusal() {
            why
        } else {
            return ClassFit::Fits;
        };
        ClassFit::Differs(why.into())
    }

    /// The attributes that `class` has lost, and those that it has gained.
    pub fn rename_in(&self, class: &Class, has_record: impl Fn(&str) -> bool) -> Rename {
        let names = &class.attributes | &class.defaults;
        let assigned = self.class.defaults.iter().filter(|name| has_record(name));
        let lost = self.class.attributes.iter().chain(assigned).filter(|it| !names.contains(*it));
        let is_known = |name: &String| {
            self.initialised.contains(name)
                || self.class.defaults.contains(name)
                || has_record(name)
        };
        let gained = names.iter().filter(|name| !is_known(name));
        Rename { lost: lost.cloned().collect(), gained: gained.cloned().collect() }
    }
}

#[derive(Default)]
pub struct Rename {
    pub lost: Vec<String>,
    pub gained: Vec<String>,
}

impl Rename {
    /// `None` unless a new attribute may hide the value of an old one.
    pub fn refusal(&self) -> Option<String> {
        if self.lost.is_empty() || self.gained.is_empty() {
            return None;
        }
        let old = self.lost.join("`, `");
        let new = self.gained.join("`, `");
        Some(format!(
            "the class has lost the attribute `{old}` and gained `{new}`, which looks like a \
             rename: declare a migration that moves or deletes `{old}`"
        ))
    }
}
