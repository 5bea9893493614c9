//! Tests for importing machines from typical inventories.

use super::*;
use crate::model::host::Role;

/// Formats each machine as `ops@10.0.0.1:2222 manager key=k`.
fn machines(text: &str) -> Vec<String> {
    let hosts = parse_inventory(text).unwrap().hosts;
    let shown = hosts.iter().map(|host| {
        let user = host.user.iter().map(|user| format!("{user}@"));
        let port = host.port.iter().map(|port| format!(":{port}"));
        let role = host.role.iter().map(|role| format!(" {role}"));
        let key = host.key.iter().map(|key| format!(" key={key}"));
        let local = host.is_local.then(|| "(local)".to_owned());
        let before = user.chain([host.address.clone()]).chain(local);
        before.chain(port).chain(role).chain(key).collect()
    });
    shown.collect()
}

fn notes(text: &str) -> Vec<String> {
    parse_inventory(text).unwrap().notes
}

#[test]
fn parses_one_host_per_line() {
    let text = "10.0.0.1\r\n\n# x\n10.0.0.2-3 # it's two\nops@a:22\nfd00::\n";

    assert_eq!(
        machines(text),
        ["10.0.0.1", "10.0.0.2", "10.0.0.3", "ops@a:22", "fd00::"]
    );
    assert_eq!(notes(text), [""; 0]);
    assert_eq!(machines("- 10.0.0.1\n- ops@a\n"), ["10.0.0.1", "ops@a"]);
    assert_eq!(machines("# nothing\n"), [""; 0]);
}

const CLUSTER: &str = "\
# Hosts of the lab
bastion ansible_host=10.0.0.9

[kube_control_plane]
m[01:03].example.com

[workers]
w1 ansible_host=10.0.0.21 ansible_port=2222   ; the old one
w2 ansible_host=10.0.0.22 ansible_user=\"root\"

[cluster:children]
kube_control_plane
workers

[cluster:vars]
ansible_user=ops
[all:vars]
ansible_user=nobody
ansible_ssh_private_key_file = '~/.ssh/lab'
";

#[test]
fn hosts_inherit_roles_and_variables_from_groups() {
    assert_eq!(
        machines(CLUSTER),
        [
            "ops@m01.example.com manager key=~/.ssh/lab",
            "ops@m02.example.com manager key=~/.ssh/lab",
            "ops@m03.example.com manager key=~/.ssh/lab",
            "ops@10.0.0.21:2222 worker key=~/.ssh/lab",
            "root@10.0.0.22 worker key=~/.ssh/lab",
        ]
    );
    assert_eq!(notes(CLUSTER), ["skipped bastion (in no group)"]);
}

#[test]
fn skips_and_reports_hosts_in_unrelated_groups() {
    let text = "[managers]\nm1\n[workers]\nw1\n[db]\ndb1 ansible_host=10.0.0.99\ndb_2\n[web]\nx\nw1\n\
                [monitoring]\nx\n";

    assert_eq!(machines(text), ["m1 manager", "w1 worker"]);
    assert_eq!(
        notes(text),
        [
            "skipped db1, db_2 (group \"db\")",
            "skipped x (groups \"monitoring\", \"web\")"
        ]
    );
    let many = "[managers]\nm\n[db]\ndb[1:12]\n";
    assert_eq!(
        notes(many),
        ["skipped db1, db2, db3, db4, db5, db6, db7, db8, db9, db10 and 2 more (group \"db\")"]
    );
}

#[test]
fn imports_all_hosts_with_a_note_if_no_group_implies_a_role() {
    let text = "[web]\na\n[db]\nb\n";

    assert_eq!(machines(text), ["a", "b"]);
    let reported = notes(text);
    assert!(
        reported[0].starts_with("using the hosts of all groups"),
        "{reported:?}"
    );
}

#[test]
fn deduplicates_aliases_of_a_machine() {
    let text = "[all]\nalpha ansible_host=10.0.0.1\nbravo ansible_host=10.0.0.2\n\
                [workers]\nalpha\nbravo\n[other]\ntwin ansible_host=10.0.0.2\n\
                [managers]\n10.0.0.1 ansible_user=ops\n[nat]\ngate ansible_host=10.0.0.2 ansible_port=23\n";

    assert_eq!(machines(text), ["ops@10.0.0.1 manager", "10.0.0.2 worker"]);
    assert_eq!(notes(text), ["skipped gate (group \"nat\")"]);
}

/// Describes one cluster in four formats: current and legacy kubespray INI, YAML and JSON.
#[test]
fn all_formats_yield_the_same_machines() {
    let ini = "\
node1 ansible_host=10.0.0.1 ip=10.3.0.1 etcd_member_name=etcd1
node2 ansible_host=10.0.0.2
node3 ansible_host=10.0.0.3
[kube_control_plane]
node1
[etcd]
node1
node3
[kube_node]
node2
[calico_rr]
[k8s_cluster:children]
kube_control_plane
kube_node
calico_rr
[all:vars]
ansible_user=ubuntu
";
    let yaml = "\
---
all:
  vars: {ansible_user: ubuntu, secret: !vault 'x'}
  hosts:
    node1:
      ansible_host: 10.0.0.1
    node2: {ansible_host: 10.0.0.2}
    node3: {ansible_host: 10.0.0.3}
  children:
    kube_control_plane:
      hosts:
        node1:
    kube_node: {hosts: {node2: }}
    etcd:
      hosts:
        node1:
        node3:
    k8s_cluster:
      children:
        kube_control_plane:
        kube_node:
        calico_rr:
    calico_rr:
      hosts: {}
";
    let json = r#"{
    "_meta": {"hostvars": {
        "node1": {"ansible_host": "10.0.0.1", "ansible_user": "ubuntu", "list": [1, {"a": null}]},
        "node2": {"ansible_host": "10.0.0.2", "ansible_user": "ubuntu"},
        "node3": {"ansible_host": "10.0.0.3", "ansible_user": "ubuntu"}
    }},
    "all": {"children": ["ungrouped", "etcd", "k8s_cluster"]},
    "etcd": {"hosts": ["node1", "node3"]},
    "k8s_cluster": {"children": ["kube_control_plane", "kube_node", "calico_rr"]},
    "kube_control_plane": {"hosts": ["node1"]},
    "kube_node": {"hosts": ["node2"]}
}"#;
    let older = ini
        .replace("kube_control_plane", "kube-master")
        .replace("kube_node", "kube-node");
    for text in [ini, yaml, json, &older] {
        assert_eq!(
            machines(text),
            ["ubuntu@10.0.0.1 manager", "ubuntu@10.0.0.2 worker"],
            "{text}"
        );
        assert_eq!(notes(text), ["skipped node3 (group \"etcd\")"], "{text}");
    }
}

#[test]
fn derives_roles_from_group_names() {
    for (managers, workers) in [
        ("managers", "workers"),
        ("masters", "nodes"),
        ("master", "node"),
        ("server", "agent"),
        ("rke2_servers", "rke2_agents"),
        ("docker_swarm_manager", "docker_swarm_worker"),
        ("mke-managers", "mke-workers"),
        ("Controllers", "Workers"),
        ("control-plane", "k8s_nodes"),
        ("docker_managers", "docker_workers"),
        ("prod-eu-manager", "prod-eu-workers"),
        ("pi_control_plane", "pi_agents"),
        ("pi_masters", "pi_nodes"),
    ] {
        let text =
            format!("[{workers}]\nw\n[{managers}]\nm\n[msrs]\nr\n[db_master]\nd\n[servers]\nd\n");

        assert_eq!(
            machines(&text),
            ["w worker", "m manager", "r msr"],
            "{text}"
        );
    }
    let alone = parse_inventory("[nodes]\na\n[server]\nb\n").unwrap();
    assert!(alone.hosts.iter().all(|host| host.role.is_none()));
    assert_eq!(
        role::stronger(Some(Role::Worker), Some(Role::Manager)),
        Some(Role::Manager)
    );
}

#[test]
fn an_unknown_prefix_counts_only_if_no_other_groups_compete() {
    let jenkins = "[jenkins_master]\nj\n[jenkins_agents]\na\n";
    let docker = "[docker_managers]\nm\n[docker_workers]\nw\n";
    let known = docker.replace("docker", "swarm");

    let ambiguous = parse_inventory(&format!("{jenkins}{docker}")).err();

    assert_eq!(
        machines(&format!("{jenkins}{known}")),
        ["m manager", "w worker"]
    );
    let error = format!("{:?}", ambiguous.unwrap());
    assert!(error.contains("`docker_` and `jenkins_`"), "{error}");
}

#[test]
fn imports_only_ssh_and_local_connections() {
    let text = "[managers]\nhere ansible_connection=local\nlocalhost ansible_connection=local\n\
                [workers]\na ansible_connection=ssh\nb ansible_connection=ansible.netcommon.libssh\n\
                win ansible_connection=winrm\nbox ansible_connection=docker\n";

    assert_eq!(machines(text), ["(local) manager", "a worker", "b worker"]);
    assert_eq!(
        notes(text),
        [
            "skipped win (connection \"winrm\")",
            "skipped box (connection \"docker\")"
        ]
    );
}

#[test]
fn prefers_the_ssh_spelling_of_a_variable_as_ansible_does() {
    let text = "[managers]\nm1 ansible_host=10.0.0.1 ansible_ssh_host=10.0.0.2 ansible_user=a \
                ansible_ssh_user=b ansible_port=2201 ansible_ssh_port=2202\n";

    assert_eq!(machines(text), ["b@10.0.0.2:2202 manager"]);
}

#[test]
fn reports_ignored_jump_hosts() {
    let text = "[managers]\nm1\nm2\n[all:vars]\nansible_ssh_common_args='-o ProxyCommand=\"ssh -W %h:%p b\"'\n";

    assert_eq!(
        notes(text),
        [
            "ignored ansible_ssh_common_args: add `bastion` to the `ssh` of hosts that are reached through \
          another host"
        ]
    );
}

#[test]
fn expands_templates_that_reference_variables() {
    let text = "[managers]\nm1 ip=10.0.0.1\n[managers:vars]\nansible_host=\"{{ ip }}\"\n\
                ansible_user={{ lookup('env', 'USER') }}\n\
                [workers]\nw1\n[workers:vars]\nansible_host={{inventory_hostname}}.example.com\n";

    assert_eq!(
        machines(text),
        ["10.0.0.1 manager", "w1.example.com worker"]
    );
    assert_eq!(
        notes(text),
        [
            "ignored ansible_user `{{ lookup('env', 'USER') }}`: only Ansible can fill in this template"
        ]
    );
    let endless = parse_inventory("a ansible_host='{{ ansible_host }}'\n");
    assert!(endless.is_err());
}

#[test]
fn handles_cyclic_groups() {
    let text = "[a:children]\nb\n[b:children]\na\n[a]\nx\n[a:vars]\nansible_user=u\n";

    assert_eq!(machines(text), ["u@x"]);
}

#[test]
fn child_group_variables_override_parent_variables() {
    let text = "[workers]\nw\n[cluster]\nw\n[cluster:children]\nworkers\n[cluster:vars]\nansible_user=far\n\
                [workers:vars]\nansible_user=near\n";

    assert_eq!(machines(text), ["near@w worker"]);
}

#[test]
fn parse_errors_include_the_line_number() {
    for (text, reported) in [
        ("a\nb c\n", "line 2 of the inventory: `c` is not a variable"),
        ("a x='1\n", "line 1 of the inventory: a quote is not closed"),
        (
            "[x:vars]\ny\n",
            "line 2 of the inventory: write a variable as",
        ),
        ("[x:y]\n", "line 1 of the inventory: `x:y` is not a section"),
        (
            "a\n10.0.0.300\n",
            "line 2 of the inventory: `10.0.0.300` is not a host",
        ),
        (
            "node_1\n",
            "line 1 of the inventory: `node_1` is not a host",
        ),
        (
            "a ansible_port=x\n",
            "line 1 of the inventory: the port `x` is not",
        ),
        (
            "all:\n  hosts:\n    a_b:\n",
            "line 3 of the inventory: `a_b` is not a host",
        ),
        (
            "all:\n  host:\n    a:\n",
            "line 2 of the inventory: `host` does not belong",
        ),
        ("all: [\n", "line "),
        ("{\n\"all\": x}", "line 2 of the inventory: not valid JSON"),
        ("{\"all\": {\"hosts\": [\"a_b\"]}}", "`a_b` is not a host"),
        (
            "plugin: aws_ec2\n",
            "line 1 of the inventory: this file configures an Ansible",
        ),
        (
            "apiVersion: x\n",
            "line 1 of the inventory: this is a configuration",
        ),
        (
            "#!/usr/bin/env python3\n",
            "line 1 of the inventory: this is a program",
        ),
        (
            "$ANSIBLE_VAULT;1.1;AES256\n",
            "line 1 of the inventory: the file is encrypted",
        ),
    ] {
        let error = parse_inventory(text).unwrap_err().to_string();
        assert!(error.starts_with(reported), "{text}: {error}");
    }
}

#[test]
fn refuses_text_in_place_of_the_variables_of_a_host() {
    for value in ["10.0.0.1", "\n      ansible_host:\u{a0}10.0.0.1"] {
        let text = format!("all:\n  hosts:\n    m1: {value}\n");

        let error = parse_inventory(&text).unwrap_err().to_string();

        assert!(error.contains("variables below the host `m1`"), "{error}");
    }
}
