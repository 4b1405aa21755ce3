//! The trial start of the Spring example, on services that refresh other contexts before their own.

use std::fs;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use treekeeper_testkit::launcher::ZooKeeper;

use crate::support::documents::root;
use crate::support::other_client::OtherClient;

/// A service with a Feign client. Its job and its listener leave a file if they are ever started.
const SERVICE: &str = r#"package example;
import java.nio.file.*;
import org.springframework.boot.SpringApplication;
import org.springframework.context.SmartLifecycle;

@org.springframework.boot.autoconfigure.SpringBootApplication
@org.springframework.cloud.openfeign.EnableFeignClients
@org.springframework.scheduling.annotation.EnableScheduling
public class Shop implements SmartLifecycle {
    @org.springframework.cloud.openfeign.FeignClient(name = "stock", url = "http://127.0.0.1:1")
    interface Stock { @org.springframework.web.bind.annotation.GetMapping("/") String level(); }

    @org.springframework.stereotype.Component
    static class Checkout {
        @org.springframework.beans.factory.annotation.Value("${retries}") int retries;
        Checkout(Stock stock) {}
    }

    @org.springframework.scheduling.annotation.Scheduled(fixedRate = 10)
    public void start() {
        try { Files.writeString(Path.of("started"), ""); } catch (Exception error) { throw new Error(error); }
    }
    public int getPhase() { return Integer.MIN_VALUE; }
    public void stop() {}
    public boolean isRunning() { return false; }

    public static void main(String[] arguments) {
        if (arguments.length == 0) {
            SpringApplication.run(Shop.class);
            return;
        }
        var application = new SpringApplication(Shop.class);
        new Thread(() -> application.run()).start();
    }
}
"#;

const GATEWAY: &str = r"package example;
@org.springframework.boot.autoconfigure.SpringBootApplication
public class Gate {
    public static void main(String[] arguments) { org.springframework.boot.SpringApplication.run(Gate.class); }
}
";

fn succeed(directory: &Path, script: &str) {
    let output = Command::new("bash")
        .args(["-ec", script])
        .current_dir(directory)
        .output()
        .unwrap();
    assert!(output.status.success(), "{script}: {output:?}");
}

/// Builds the service, both as classes and as an executable jar, and returns its directory.
fn build(boot: &str, cloud: &str) -> PathBuf {
    let directory = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("trial-{boot}"));
    let _ = fs::remove_dir_all(&directory);
    fs::create_dir_all(&directory).unwrap();

    let dependency = |group, name| {
        format!(
            "<dependency><groupId>org.springframework.{group}</groupId><artifactId>{name}</artifactId></dependency>"
        )
    };
    let more =
        dependency("cloud", "spring-cloud-starter-openfeign") + &dependency("boot", "spring-boot-loader");
    let pom = fs::read_to_string(root().join("examples/spring/pom.xml")).unwrap();
    let pom = pom.replace("3.5.16", boot).replace("2025.0.0", cloud).replace(
        "</dependencies>\n</project>",
        &format!("{more}</dependencies></project>"),
    );
    fs::write(directory.join("pom.xml"), pom).unwrap();
    fs::write(directory.join("Shop.java"), SERVICE).unwrap();
    succeed(
        &directory,
        "mvn -B -q org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies -DoutputDirectory=jar/BOOT-INF/lib
         javac -proc:none -parameters -cp 'jar/BOOT-INF/lib/*' -d jar/BOOT-INF/classes Shop.java
         cd jar && mv BOOT-INF/lib/spring-boot-loader-* ../loader.jar && jar xf ../loader.jar && rm META-INF/MANIFEST.MF
         printf 'Main-Class: org.springframework.boot.loader.launch.JarLauncher\\nStart-Class: example.Shop\\n' >../manifest
         jar cfm0 ../shop.jar ../manifest .",
    );
    directory
}

fn trial(directory: &Path, command: &str) -> Output {
    let mut trial = Command::new(root().join("examples/spring/trial"));
    trial
        .args(command.split_whitespace())
        .current_dir(directory)
        .output()
        .unwrap()
}

fn check(boot: &str, cloud: &str) {
    let directory = build(boot, cloud);
    let server = ZooKeeper::start();
    let session = OtherClient::connect(&server.address());
    session.create("/config", b"");
    for (name, retries) in [("good", "3"), ("bad", "many")] {
        session.create(&format!("/config/{name}"), b"");
        session.create(&format!("/config/{name}/retries"), retries.as_bytes());
    }
    // A trial that tried to bind this port would fail.
    let instance = TcpListener::bind("127.0.0.1:0").unwrap();
    let common = format!(
        "java -XX:TieredStopAtLevel=1 -Dserver.address=127.0.0.1 -Dserver.port={} -Dspring.cloud.zookeeper.connect-string={}",
        instance.local_addr().unwrap().port(),
        server.address()
    );

    for mode in [
        "-Dspring.config.import=zookeeper:",
        "-Dspring.cloud.bootstrap.enabled=true",
    ] {
        for launch in [
            "-jar shop.jar",
            "-cp jar/BOOT-INF/classes:jar/BOOT-INF/lib/* example.Shop",
        ] {
            let run = |name| {
                trial(
                    &directory,
                    &format!("{common} {mode} -Dspring.application.name={name} {launch}"),
                )
            };
            let good = run("good");
            assert!(
                good.status.success() && good.stderr.is_empty(),
                "{mode} {launch}: {good:?}"
            );
            assert!(!directory.join("started").exists(), "{mode} {launch}");

            let bad = run("bad");
            let reason = String::from_utf8_lossy(&bad.stderr);
            assert!(
                !bad.status.success() && reason.contains("field retries"),
                "{mode} {launch}: {bad:?}"
            );
        }

        let command =
            format!("{common} {mode} -Dspring.application.name=good -jar shop.jar on-another-thread");
        let threaded = trial(&directory, &command);
        assert!(threaded.status.success(), "{mode}: {threaded:?}");
        assert!(!directory.join("started").exists(), "{mode}");
    }
}

#[test]
fn trial_waits_for_the_beans_of_a_boot_3_service() {
    check("3.5.16", "2025.0.0");
}

#[test]
fn trial_waits_for_the_beans_of_a_boot_4_service() {
    check("4.0.10", "2025.1.1");
}

/// Runs the trial of a Gateway of this `stack`, with a valid route and with each kind of invalid one.
fn check_gateway(boot: &str, cloud: &str, stack: &str) {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let pom = fs::read_to_string(root().join("examples/spring/pom.xml")).unwrap();
    let (before, after) = pom.split_once("spring-boot-starter-web").unwrap();
    let (before, between) = before.rsplit_once("org.springframework.boot").unwrap();
    let pom = format!(
        "{before}org.springframework.cloud{between}spring-cloud-starter-gateway-server-{stack}{after}"
    );
    fs::write(
        directory.join("pom.xml"),
        pom.replace("3.5.16", boot).replace("2025.0.0", cloud),
    )
    .unwrap();
    fs::write(directory.join("Gate.java"), GATEWAY).unwrap();
    succeed(
        directory,
        "mvn -B -q org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies -DoutputDirectory=lib
         javac -proc:none -cp 'lib/*' -d classes Gate.java",
    );

    let route = format!("-Dspring.cloud.gateway.server.{stack}.routes[0]");
    for (predicate, filter, is_valid) in [
        ("Path=/shop/**", "StripPrefix=1", true),
        ("Paht=/hunter2/**", "StripPrefix=1", false),
        ("Path=/shop/**", "StripPrefix=hunter2", false),
    ] {
        let command = format!(
            "java -XX:TieredStopAtLevel=1 -cp classes:lib/* -Dspring.cloud.zookeeper.enabled=false \
             -Dspring.cloud.zookeeper.config.enabled=false {route}.id=shop {route}.uri=http://127.0.0.1:1 \
             {route}.predicates[0]={predicate} {route}.filters[0]={filter} example.Gate"
        );
        let output = trial(directory, &command);
        let reason = String::from_utf8_lossy(&output.stderr);
        assert_eq!(
            output.status.success(),
            is_valid,
            "{predicate} {filter}: {output:?}"
        );
        assert!(!reason.contains("hunter2"), "{reason}");
        if stack == "webflux" && !is_valid {
            assert_eq!(reason, "the gateway cannot build routes[0]\n");
        }
    }
}

#[test]
fn trial_fails_for_a_gateway_whose_routes_cannot_be_built() {
    check_gateway("3.5.16", "2025.0.0", "webflux");
    check_gateway("3.5.16", "2025.0.0", "webmvc");
    check_gateway("4.0.10", "2025.1.1", "webflux");
}

#[test]
fn trial_fails_for_a_command_that_starts_no_application() {
    let output = trial(&root(), "java -version");
    assert_eq!(output.status.code(), Some(1), "{output:?}");
}
