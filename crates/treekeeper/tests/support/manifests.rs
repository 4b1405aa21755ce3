//! Checks Kubernetes manifests, whether they are written by hand or rendered by Helm. It needs no cluster.

use std::path::Path;
use std::process::Command;

use serde_json::Value;
use treekeeper_testkit::locker::python;

use super::treekeeper::Treekeeper;

/// PyYAML comes with `kubernetes_validate`.
const YAML_TO_JSON: &str =
    "import json, sys, yaml; json.dump([o for o in yaml.safe_load_all(open(sys.argv[1])) if o], sys.stdout)";

/// Returns the objects of a file, after checking them against the schemas of Kubernetes and against treekeeper.
pub fn checked(file: &Path) -> Vec<Value> {
    run_python(&["-m", "kubernetes_validate", "--strict"], file);
    let objects = documents_in(file);
    let pods: Vec<&Value> = objects.iter().filter_map(pod).collect();
    assert_eq!(pods.len(), 1, "{}", file.display());
    let spec = &pods[0]["spec"];
    assert_eq!(spec["enableServiceLinks"], false, "{}", file.display());
    let container = &spec["containers"][0];
    assert_eq!(names(&container["volumeMounts"]), names(&spec["volumes"]));
    for resource in ["/requests/cpu", "/requests/memory", "/limits/memory"] {
        let amount = container["resources"].pointer(resource);
        assert!(amount.is_some(), "{}: {resource}", file.display());
    }
    check_container(container, &objects);
    for service in objects.iter().filter(|object| object["kind"] == "Service") {
        for (name, value) in service["spec"]["selector"].as_object().unwrap() {
            assert_eq!(&pods[0]["metadata"]["labels"][name], value);
        }
        let port = &service["spec"]["ports"][0]["targetPort"];
        assert!(names(&container["ports"]).contains(&port), "{service}");
    }
    objects
}

/// Returns the documents of a YAML file.
pub fn documents_in(file: &Path) -> Vec<Value> {
    serde_json::from_slice(&run_python(&["-c", YAML_TO_JSON], file)).unwrap()
}

/// Returns the template of an object's pods, if it has one.
pub fn pod(object: &Value) -> Option<&Value> {
    let places = ["/spec/template", "/spec/jobTemplate/spec/template"];
    places.iter().find_map(|place| object.pointer(place))
}

/// Returns the variables of a container; a value that comes from another object is a placeholder.
pub fn variables(container: &Value) -> Vec<(&str, &str)> {
    let entries = container["env"].as_array().unwrap().iter();
    entries
        .map(|entry| {
            let value = entry["value"].as_str().unwrap_or("from-another-object");
            (entry["name"].as_str().unwrap(), value)
        })
        .collect()
}

/// Returns the program with the variables and the configuration file of a container, and a file for each mounted secret.
pub fn machine(container: &Value, objects: &[Value]) -> Treekeeper {
    let mut treekeeper = Treekeeper::offline();
    for (name, value) in variables(container) {
        let value = match name {
            "HOME" | "XDG_STATE_HOME" => treekeeper.home().display().to_string(),
            "TREEKEEPER_AGENT_DEPLOY" => "[\"true\"]".to_owned(),
            _ => with_secrets(value, container, &treekeeper),
        };
        treekeeper = treekeeper.with_environment(name, &value);
    }
    let configuration = |object: &Value| object["data"]["treekeeper.toml"].as_str().map(str::to_owned);
    if let Some(text) = objects.iter().find_map(configuration) {
        treekeeper.configure(&with_secrets(&text, container, &treekeeper));
    }
    treekeeper
}

/// Creates the files below /run/secrets that a text names, in the home directory, and returns the text with their paths.
fn with_secrets(text: &str, container: &Value, treekeeper: &Treekeeper) -> String {
    let mounts = container["volumeMounts"].as_array().unwrap();
    for (start, _) in text.match_indices("/run/secrets/") {
        let path = Path::new(text[start..].split(['"', '\'', ' ']).next().unwrap());
        let is_above = |mount: &Value| path.starts_with(mount["mountPath"].as_str().unwrap());
        assert!(mounts.iter().any(is_above), "no volume has {}", path.display());
        let file = path.strip_prefix("/").unwrap();
        std::fs::create_dir_all(treekeeper.home().join(file).parent().unwrap()).unwrap();
        let content = if file.ends_with("tokens") {
            ""
        } else {
            "ada:a secret that is long enough"
        };
        treekeeper.file(file.to_str().unwrap(), content);
    }
    text.replace(
        "/run/secrets/",
        &format!("{}/run/secrets/", treekeeper.home().display()),
    )
}

/// Reads the variables, the configuration file and the arguments of a container as treekeeper does.
fn check_container(container: &Value, objects: &[Value]) {
    let treekeeper = machine(container, objects);
    let said = treekeeper.run(&["config", "check"]).expect(0).stderr;
    assert!(
        said.contains("TREEKEEPER_") && !said.contains("warning"),
        "{container}: {said}"
    );
    let arguments = container["args"].as_array().unwrap().iter();
    let arguments: Vec<&str> = arguments.filter_map(Value::as_str).chain(["--help"]).collect();
    treekeeper.run(&arguments).expect(0);
}

fn names(list: &Value) -> Vec<&Value> {
    list.as_array()
        .unwrap()
        .iter()
        .map(|entry| &entry["name"])
        .collect()
}

fn run_python(arguments: &[&str], file: &Path) -> Vec<u8> {
    let output = Command::new(python()).args(arguments).arg(file).output().unwrap();
    assert!(
        output.status.success(),
        "{}:\n{}{}",
        file.display(),
        String::from_utf8_lossy(&output.stdout),
        String::from_utf8_lossy(&output.stderr)
    );
    output.stdout
}
