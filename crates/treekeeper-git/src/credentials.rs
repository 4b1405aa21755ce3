//! Passes the user and password of an https URL to git in its environment, where only the same user can read them.

use std::ffi::OsStr;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::environment::Environment;
use super::url::GitUrl;

/// A credential helper that returns the URL's credentials.
const HELPER: &str =
    r#"!f() { test "$1" != get || printf 'username=%s\npassword=%s\n' "$URL_USER" "$URL_PASSWORD"; }; f"#;

impl GitUrl {
    /// Returns the variables that add [`GitUrl::settings`] to those of the user's environment. They need git 2.31.
    pub(super) fn variables(&self, environment: &Environment, is_redirected: bool) -> Vec<(String, String)> {
        let settings = self.settings(is_redirected);
        let mut variables = Vec::new();

        // Number our settings after those that the environment already has.
        let count = environment.get("GIT_CONFIG_COUNT").and_then(OsStr::to_str);
        let first: usize = count.and_then(|count| count.parse().ok()).unwrap_or(0);
        if !settings.is_empty() {
            variables.push((
                "GIT_CONFIG_COUNT".to_owned(),
                (first + settings.len()).to_string(),
            ));
        }
        for (index, (key, value)) in (first..).zip(settings) {
            variables.extend([
                (format!("GIT_CONFIG_KEY_{index}"), key),
                (format!("GIT_CONFIG_VALUE_{index}"), value),
            ]);
        }

        // After a redirect, git gets the login from our credential helper, which reads these two variables.
        if is_redirected
            && let Some(userinfo) = &self.userinfo
            && let Some((user, password)) = userinfo.split_once(':')
        {
            variables.extend(
                [("URL_USER", user), ("URL_PASSWORD", password)]
                    .map(|(name, value)| (name.to_owned(), value.to_owned())),
            );
        }
        variables
    }

    /// Returns git's settings for the URL's credentials, as keys and values.
    ///
    /// Git sends extra headers wherever it is redirected to. So after a redirect it gets none, not even the user's, and
    /// the password comes from a helper that answers for the URL's own host only.
    pub(super) fn settings(&self, is_redirected: bool) -> Vec<(String, String)> {
        let url = self.argument();
        let header = |value: String| (format!("http.{url}.extraHeader"), value);
        let origin = url.splitn(4, '/').take(3).collect::<Vec<_>>().join("/");
        let helper = |value: &str| (format!("credential.{origin}.helper"), value.to_owned());

        let mut settings = match &self.userinfo {
            None => Vec::new(),
            // Without a password, the user's credential helpers must find one for this name.
            Some(user) if !user.contains(':') => {
                vec![(format!("credential.{origin}.username"), user.clone())]
            }
            // An empty value clears a list.
            Some(_) if is_redirected => vec![helper(""), helper(HELPER)],
            Some(userinfo) => vec![header(format!(
                "Authorization: Basic {}",
                STANDARD.encode(userinfo)
            ))],
        };
        if is_redirected {
            settings.push(header(String::new()));
        }
        settings
    }
}
