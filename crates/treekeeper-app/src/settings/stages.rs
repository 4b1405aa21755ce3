//! Turns `[[stage]]` sections into stages, with their windows and freezes.

use std::time::Duration;

use jiff::Timestamp;
use jiff::civil::{Date, DateTime, Time, Weekday};
use jiff::tz::TimeZone;
use treekeeper_config::{FreezeKeys, StageKeys, WindowKeys, duration};
use treekeeper_controller::access::is_fleet_name;
use treekeeper_model::{Problem, printable, quoted};
use treekeeper_promotion::{Calendar, Freeze, Stage, Window};

/// The time beyond its soak for which a stage keeps a commit by default.
pub(crate) const GRACE: Duration = Duration::from_secs(15 * 60);

const DAYS: [&str; 7] = [
    "monday",
    "tuesday",
    "wednesday",
    "thursday",
    "friday",
    "saturday",
    "sunday",
];

/// Returns the stage that a section describes.
///
/// # Errors
/// Fails if a value cannot be used.
pub(crate) fn stage(keys: &StageKeys) -> Result<Stage, Problem> {
    checked(keys).map_err(|why| Problem::configuration(format!("stage {}: {why}", quoted(&keys.name))))
}

/// Builds a stage from its keys, or returns why they are invalid.
fn checked(keys: &StageKeys) -> Result<Stage, String> {
    let read = |key, text: &Option<String>| {
        text.as_deref()
            .map(duration::parse)
            .transpose()
            .map_err(|why| format!("{key} = {why}"))
    };
    let soak = read("soak", &keys.soak)?.unwrap_or_default();
    if !is_fleet_name(&keys.name) {
        return Err(
            "a stage name must consist of at most 64 letters, digits, `-` and `_`, starting with a \
                    letter or digit"
                .to_owned(),
        );
    }
    if keys.max_parallel == Some(0) {
        return Err("max_parallel must be at least 1".to_owned());
    }

    Ok(Stage {
        name: keys.name.clone(),
        soak,
        // By default, a commit has its soak time plus a margin to pass the stage.
        timeout: read("timeout", &keys.timeout)?.unwrap_or(soak + GRACE),
        needs_approval: keys.approve,
        max_parallel: keys.max_parallel,
        rolls_back_all: keys.rollback_all,
        is_hidden: false,
        calendar: Calendar {
            windows: keys.windows.iter().map(window).collect::<Result<_, _>>()?,
            freezes: keys.freezes.iter().map(freeze).collect::<Result<_, _>>()?,
        },
    })
}

/// Parses a weekly deployment window. Without `days`, it opens every day.
fn window(keys: &WindowKeys) -> Result<Window, String> {
    let day = |name: &String| {
        // A day is written in full or as its first three letters.
        let is_named = |day: &&str| {
            [*day, &day[..3]]
                .iter()
                .any(|spelling| spelling.eq_ignore_ascii_case(name))
        };
        let found = DAYS
            .iter()
            .zip(Weekday::Monday.cycle_forward())
            .find(|(day, _)| is_named(day));
        found
            .map(|(_, day)| day)
            .ok_or_else(|| format!("invalid day {}: expected a value such as \"mon\"", quoted(name)))
    };

    let time = |value| {
        let text = text(value);
        // The parser knows no hour 24, and needs "9:00" as "09:00".
        let padded = if text == "24:00" {
            "00:00".to_owned()
        } else {
            format!("{text:0>5}")
        };
        match padded.parse::<Time>() {
            Ok(time) if text.contains(':') => Ok(time),
            _ => Err(format!(
                "invalid time {}: expected a value such as \"09:00\"",
                quoted(&text)
            )),
        }
    };

    let days = match &keys.days {
        Some(days) if days.is_empty() => {
            return Err("a window has no days, so it would never open".to_owned());
        }
        Some(days) => days.iter().map(day).collect::<Result<_, _>>()?,
        None => Weekday::Monday.cycle_forward().take(DAYS.len()).collect(),
    };
    Ok(Window {
        days,
        from: time(&keys.from)?,
        to: time(&keys.to)?,
        zone: zone(keys.zone.as_deref())?,
    })
}

/// Parses a freeze. If its end is a date without a time, it includes that whole day.
fn freeze(keys: &FreezeKeys) -> Result<Freeze, String> {
    let zone = zone(keys.zone.as_deref())?;
    // `of_day` maps a date without a time to the day whose start is meant.
    let moment = |value, of_day: fn(Date) -> Option<Date>| {
        let text = text(value);
        let local = if text.contains(':') {
            text.parse::<DateTime>().ok()
        } else {
            text.parse().ok().and_then(of_day).map(DateTime::from)
        };
        // A time with its own UTC offset ignores the configured zone.
        let moment = text
            .parse::<Timestamp>()
            .ok()
            .or_else(|| zone.to_timestamp(local?).ok());
        moment.ok_or_else(|| {
            format!(
                "invalid date {}: expected a value such as \"2026-12-24\"",
                quoted(&text)
            )
        })
    };

    let from = moment(&keys.from, Some)?;
    let until = moment(&keys.to, |last| last.tomorrow().ok())?;
    if until <= from {
        return Err(format!(
            "the freeze from {} ends before it begins",
            quoted(&text(&keys.from))
        ));
    }
    Ok(Freeze {
        from,
        until,
        reason: keys.reason.as_deref().map(|it| printable(it).into_owned()),
    })
}

/// Returns a quoted value, or an unquoted date or time of TOML, as text.
fn text(value: &toml::Value) -> String {
    match value {
        toml::Value::String(text) => text.clone(),
        toml::Value::Datetime(moment) => moment.to_string(),
        other => other.to_string(),
    }
}

fn zone(name: Option<&str>) -> Result<TimeZone, String> {
    let named = |name| {
        TimeZone::get(name).map_err(|_| {
            format!(
                "unknown time zone {}: expected a name such as \"Europe/Berlin\"",
                quoted(name)
            )
        })
    };
    name.map_or(Ok(TimeZone::UTC), named)
}

/// Returns the stage that a cluster names.
///
/// # Errors
/// Fails if the stage is unknown, or is missing although there are stages.
pub(crate) fn of_cluster(
    all: &[StageKeys],
    cluster: &str,
    name: Option<&str>,
) -> Result<Option<Stage>, Problem> {
    let why = match (name, all.iter().find(|stage| Some(&stage.name[..]) == name)) {
        (_, Some(keys)) => return stage(keys).map(Some),
        (None, _) if all.is_empty() => return Ok(None),
        (None, _) => "`stage` is required, because the configuration has stages".to_owned(),
        (Some(name), _) => format!("there is no [[stage]] with the name {}", quoted(name)),
    };
    Err(Problem::configuration(format!("[clusters.{cluster}]: {why}")))
}
