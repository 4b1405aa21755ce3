//! Spring profiles: whether a document applies depends on its activation keys and the mount's `profiles`.
//!
//! Only the mount selects profiles: `spring.profiles.active` in a file is an ordinary key.

use treekeeper_model::code::Code;

use super::{Fault, Leaf, property_name};

/// The maximum nesting of parentheses and negations.
const DEPTH_MAX: usize = 32;

/// A key that sets the condition under which its document applies.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Activation {
    OnProfile,
    /// `spring.profiles`, which Spring Boot used before 2.4.
    Legacy,
    OnCloudPlatform,
}

/// Returns the kind of activation key that a znode with this path and text is; `None` for an ordinary key.
pub(super) fn activation(path: &str, text: &str) -> Option<Activation> {
    let is_of_spring = path
        .get(..6)
        .is_some_and(|start| start.eq_ignore_ascii_case("spring"));
    if !is_of_spring || text.trim().is_empty() {
        return None;
    }
    // Spring binds `on-profile`, `onProfile` and `on_profile` alike.
    let name = property_name(path).to_ascii_lowercase().replace(['-', '_'], "");
    let item = name.strip_suffix(']').and_then(|name| name.rsplit_once('['));
    let item = item.filter(|(_, index)| index.bytes().all(|byte| byte.is_ascii_digit()));
    match item.map_or(name.as_str(), |(list, _)| list) {
        "spring.config.activate.onprofile" => Some(Activation::OnProfile),
        "spring.profiles" => Some(Activation::Legacy),
        "spring.config.activate.oncloudplatform" => Some(Activation::OnCloudPlatform),
        _ => None,
    }
}

/// Returns the leaves of a document without its activation keys, or none if it does not apply.
pub(super) fn select(document: Vec<Leaf>, profiles: Option<&[String]>) -> Result<Vec<Leaf>, Fault> {
    let kind = |leaf: &Leaf| activation(&leaf.path, &leaf.text);
    let (conditions, leaves): (Vec<Leaf>, Vec<Leaf>) =
        document.into_iter().partition(|it| kind(it).is_some());
    let of_kind = |wanted| conditions.iter().filter(move |leaf| kind(leaf) == Some(wanted));
    let mut applies = true;
    for key in [Activation::OnProfile, Activation::Legacy] {
        let items = of_kind(key).map(|leaf| matches(leaf, profiles));
        let items: Vec<bool> = items.collect::<Result<_, _>>()?;
        applies &= items.is_empty() || items.contains(&true);
    }
    if !applies {
        return Ok(Vec::new());
    }
    match of_kind(Activation::OnCloudPlatform).next() {
        None => Ok(leaves),
        Some(leaf) => Err(Fault::ambiguous(
            "the document requires a cloud platform, which a sync cannot detect",
            leaf.at.clone(),
        )
        .with_help("use spring.config.activate.on-profile, and list the profile in the mount's `profiles`")),
    }
}

/// Returns whether a document has keys, and is for other profiles.
pub(super) fn is_inactive(document: &[Leaf], profiles: Option<&[String]>) -> bool {
    let is_condition = |leaf: &&Leaf| activation(&leaf.path, &leaf.text).is_some();
    (1..document.len()).contains(&document.iter().filter(is_condition).count())
        && select(document.to_vec(), profiles).is_ok_and(|leaves| leaves.is_empty())
}

/// Returns the fault of a document that `profiles = []` selects differently than Spring, which then activates `default`.
pub(super) fn default_fault(document: &[Leaf], profiles: Option<&[String]>) -> Option<Fault> {
    let none = profiles.filter(|profiles| profiles.is_empty())?;
    let condition = document
        .iter()
        .find(|leaf| activation(&leaf.path, &leaf.text).is_some())?;
    let applies =
        |profiles: &[String]| select(document.to_vec(), Some(profiles)).is_ok_and(|keys| !keys.is_empty());
    let message = match (applies(none), applies(&["default".to_owned()])) {
        (false, true) => {
            "`profiles = []` drops this document, which Spring applies without an active profile"
        }
        (true, false) => {
            "`profiles = []` applies this document, which Spring drops without an active profile"
        }
        _ => return None,
    };
    Some(Fault {
        code: Code::DEFAULT_PROFILE,
        message: message.to_owned(),
        at: condition.at.clone(),
        help: "write `profiles = [\"default\"]` in the [[mount]]",
    })
}

/// Returns whether any of the comma-separated expressions of an activation key is true.
fn matches(leaf: &Leaf, profiles: Option<&[String]>) -> Result<bool, Fault> {
    let Some(profiles) = profiles else {
        return Err(Fault {
            code: Code::NO_PROFILES,
            message: "the document specifies a profile, but the mount has no `profiles`".to_owned(),
            at: leaf.at.clone(),
            help: "add the active profiles to the [[mount]], such as `profiles = [\"prod\"]`, or \
                   `profiles = [\"default\"]` for none",
        });
    };
    // Spring expands `${name}` at run time and Maven expands `@name@` in a build, so the value is unknown.
    if leaf.text.contains("${") || leaf.text.starts_with('@') {
        let fault = Fault::ambiguous("the profile is a placeholder", leaf.at.clone());
        return Err(fault.with_help("replace the placeholder with a profile name"));
    }

    let mut is_true = false;
    for text in leaf.text.split(',') {
        let mut expression = Expression { rest: text, profiles };
        // Evaluate an expression such as `prod & !eu`, starting at nesting depth 0.
        match expression.chain(0) {
            Some(value) if expression.rest.trim().is_empty() => is_true |= value,
            _ => {
                let fault = Fault::syntax("the profile expression is malformed", leaf.at.clone());
                let help = "combine names with !, & and |, and use parentheses to mix & with |";
                return Err(fault.with_help(help));
            }
        }
    }
    Ok(is_true)
}

/// A profile expression that is evaluated while it is read; `None` means that it is malformed.
struct Expression<'a> {
    rest: &'a str,
    profiles: &'a [String],
}

impl Expression<'_> {
    /// Reads operands joined by one kind of operator: Spring gives `&` and `|` no precedence.
    fn chain(&mut self, depth: usize) -> Option<bool> {
        let mut value = self.operand(depth)?;
        if self.rest.trim_start().starts_with('&') {
            while self.take('&') {
                value &= self.operand(depth)?;
            }
        } else {
            while self.take('|') {
                value |= self.operand(depth)?;
            }
        }
        Some(value)
    }

    fn operand(&mut self, depth: usize) -> Option<bool> {
        if depth > DEPTH_MAX {
            return None;
        }
        if self.take('!') {
            return self.operand(depth + 1).map(|value| !value);
        }
        if self.take('(') {
            let value = self.chain(depth + 1)?;
            if !self.take(')') {
                return None;
            }
            return Some(value);
        }
        let end = self.rest.find(['(', ')', '&', '|', '!']);
        let (name, rest) = self.rest.split_at(end.unwrap_or(self.rest.len()));
        self.rest = rest;
        let name = name.trim();
        (!name.is_empty()).then(|| self.profiles.iter().any(|profile| profile == name))
    }

    fn take(&mut self, sign: char) -> bool {
        let rest = self.rest.trim_start().strip_prefix(sign);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }
}
