//! Collects the values that the redactor must know from a whole document, and from its variables.

use std::cell::RefCell;
use std::collections::BTreeSet;

use percent_encoding::percent_decode_str;
use secrecy::SecretString;

use crate::decoding::world::World;
use crate::diagnostics::secret;
use crate::diagnostics::secret_values::{MIN_LENGTH, has_token, in_file, in_text, supplies_secret};
use crate::text::expression::expand_with;
use crate::text::node::{self, Kind, Node, Scalar};

/// Keys and flags whose values are launchpad's own passwords and licenses.
const OWN: &[&str] = &[
    "adminPassword",
    "password",
    "sudoPassword",
    "license",
    "keyData",
    "--admin-password",
    "--ucp-password",
    "--registry-password",
    "--license",
];

/// The keys of a host whose values launchpad only passes on.
const FREE_TEXT: &[&str] = &["hooks", "environment", "mcrConfig", "labels", "data"];

/// The secrets in the values of a document.
#[derive(Default)]
pub(crate) struct Embedded {
    pub(crate) values: Vec<SecretString>,
    /// The environment variables that hold launchpad's own passwords and licenses.
    pub(crate) own_variables: BTreeSet<String>,
}

impl Embedded {
    /// Searches a document after variable substitution.
    pub(crate) fn find(root: &Node, world: &dyn World) -> Self {
        let (mut found, mut values) = (Self::default(), BTreeSet::new());
        let (mut passed_on, mut public) = (BTreeSet::new(), String::new());
        visit(root, "", false, &mut |key, scalar, is_free| {
            let (text, written) = (scalar.text.as_str(), scalar.written.as_deref());
            if !is_free {
                public.extend([text, " "]);
            }
            values.extend(in_text(text).into_iter().map(str::to_owned));
            // The URL of a proxy needs no scheme.
            if key.to_ascii_lowercase().ends_with("proxy") {
                values.extend(secret::passwords(text).into_iter().map(str::to_owned));
            }
            let flag = text.split(['=', ' ']).next().unwrap_or_default();
            let is_own = OWN.contains(&key) || OWN.contains(&flag);
            // A variable such as `SSH_KEY` may hold the path of a secret.
            let is_path = key.ends_with("Path") || key.ends_with("File");
            for (name, value) in written
                .map(|text| variables(text, world))
                .unwrap_or_default()
            {
                let is_secret = is_own || !is_path && supplies_secret(&name);
                // A document of MKE has both secrets, such as an LDAP password, and plain settings.
                let is_in_settings = key == "configData"
                    && (is_secret || value == text || in_file(text).contains(&value.as_str()));
                if is_secret && value.len() >= MIN_LENGTH {
                    values.insert(value);
                } else if is_free {
                    passed_on.insert(value);
                }
                found
                    .own_variables
                    .extend((is_own || is_in_settings).then_some(name));
            }
        });
        // A hook or an engine may print a variable. Plain words, and the names and addresses of the
        // cluster, must stay readable in messages.
        values.extend(
            passed_on
                .into_iter()
                .filter(|value| has_token(value, &public)),
        );
        for data in file_data(root) {
            values.extend(in_file(data).into_iter().map(str::to_owned));
            // The output of a hook is logged line by line. Single words must stay readable.
            let lines = data.lines().map(str::trim);
            let parts = lines.filter(|line| line.contains([' ', '='])).chain([data]);
            let parts = parts.filter(|part| part.len() >= MIN_LENGTH && !public.contains(part));
            values.extend(parts.map(str::to_owned));
        }
        let decoded = values
            .iter()
            .map(|value| percent_decode_str(value).decode_utf8());
        let decoded: Vec<String> = decoded.flatten().map(String::from).collect();
        values.extend(decoded);
        found.values = values.into_iter().map(SecretString::from).collect();
        found
    }
}

/// Returns the `data` of the files of all hosts, without surrounding white space.
fn file_data(root: &Node) -> BTreeSet<&str> {
    fn items<'n>(node: &'n Node, path: &str) -> impl Iterator<Item = &'n Node> + use<'n> {
        let list = node::value(node, path);
        (0..).map_while(move |index| list?.item(index))
    }
    let files = items(root, "spec.hosts").flat_map(|host| items(host, "files"));
    let data = files.filter_map(|file| file.field("data")?.value.scalar());
    data.map(|scalar| scalar.text.trim()).collect()
}

/// Calls `take` with each scalar, its key, and whether it is below one of [`FREE_TEXT`].
fn visit(node: &Node, key: &str, is_free: bool, take: &mut impl FnMut(&str, &Scalar, bool)) {
    let is_free = is_free || FREE_TEXT.contains(&key);
    match &node.kind {
        Kind::Scalar(scalar) => take(key, scalar, is_free),
        Kind::List(items) => items
            .iter()
            .for_each(|item| visit(item, key, is_free, take)),
        Kind::Map(entries) => entries
            .iter()
            .for_each(|one| visit(&one.value, &one.key, is_free, take)),
    }
}

/// Returns the names and values of the variables that `text` uses.
fn variables(text: &str, world: &dyn World) -> Vec<(String, String)> {
    let used = RefCell::new(Vec::new());
    expand_with(text, &|name| {
        let value = world.var(name)?;
        used.borrow_mut().push((name.to_owned(), value.clone()));
        Some(value)
    });
    used.into_inner()
}
