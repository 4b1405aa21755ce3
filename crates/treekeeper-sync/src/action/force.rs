//! The refusals that a forced sync overrides.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::{EnumString, IntoStaticStr, VariantArray};

/// The refusals that `--force` overrides.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(from = "ForceField", into = "ForceField")]
pub struct Force {
    pub stop: bool,
    pub hosts: bool,
    pub files: bool,
    pub failed: bool,
    /// Only a force without a list passes a pause.
    pub pause: bool,
}

/// A cause that `--force` can name.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    Serialize,
    Deserialize,
    JsonSchema,
    EnumString,
    IntoStaticStr,
    VariantArray,
)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase")]
pub enum ForceCause {
    /// ALL STOP.
    Stop,
    /// Hosts that are missing or have not converged.
    Hosts,
    /// Files that would be misread.
    Files,
    /// The commit's earlier failure.
    Failed,
}

/// The causes to override; `true` overrides all of them, and passes a pause.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(untagged, expecting = "a boolean, or a list of stop, hosts, files and failed")]
enum ForceField {
    All(bool),
    Causes(Vec<ForceCause>),
}

impl Force {
    /// The force without a list.
    pub const ALL: Force = Force {
        stop: true,
        hosts: true,
        files: true,
        failed: true,
        pause: true,
    };

    /// Returns whether any refusal is overridden.
    pub fn is_set(self) -> bool {
        self != Force::default()
    }

    /// Returns the causes that are overridden.
    pub(super) fn causes(mut self) -> Vec<ForceCause> {
        let all = ForceCause::VARIANTS.iter().copied();
        all.filter(|cause| *self.of(*cause)).collect()
    }

    /// Returns the switch of a cause.
    pub(super) fn of(&mut self, cause: ForceCause) -> &mut bool {
        match cause {
            ForceCause::Stop => &mut self.stop,
            ForceCause::Hosts => &mut self.hosts,
            ForceCause::Files => &mut self.files,
            ForceCause::Failed => &mut self.failed,
        }
    }
}

impl From<ForceField> for Force {
    fn from(field: ForceField) -> Force {
        let mut force = Force::default();
        match field {
            ForceField::All(true) => force = Force::ALL,
            ForceField::All(false) => {}
            ForceField::Causes(causes) => causes.into_iter().for_each(|cause| *force.of(cause) = true),
        }
        force
    }
}

impl From<Force> for ForceField {
    fn from(force: Force) -> ForceField {
        if force == Force::ALL || !force.is_set() {
            return ForceField::All(force.is_set());
        }
        ForceField::Causes(force.causes())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn field_is_a_boolean_or_a_list_of_causes() {
        for text in [
            "true",
            "false",
            r#"["hosts"]"#,
            r#"["stop","hosts","files","failed"]"#,
        ] {
            let force: Force = serde_json::from_str(text).unwrap();
            assert_eq!(serde_json::to_string(&force).unwrap(), text);
            assert_eq!(force.pause, text == "true");
        }

        assert!(!serde_json::from_str::<Force>("[]").unwrap().is_set());
        assert!(serde_json::from_str::<Force>(r#"["pause"]"#).is_err());
    }
}
