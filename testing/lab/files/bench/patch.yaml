# Patches a swarm of Debian hosts, and drains and reboots those that get a kernel, as `launchpad patch` does.
# It is written for speed: it gathers no facts, all hosts look for updates at once, and a host without any gets no turn.
- hosts: all
  become: true
  gather_facts: false
  tasks:
    - name: Refresh the index
      ansible.builtin.apt:
        update_cache: true
      changed_when: false

    - name: Look for updates
      ansible.builtin.apt:
        upgrade: safe
      check_mode: true
      register: updates

- hosts: all
  become: true
  gather_facts: false
  serial: 1
  any_errors_fatal: true
  vars:
    manager: "{{ groups.managers | reject('eq', inventory_hostname) | first }}"
    reboots: "{{ 'Inst linux-image' in updates.stdout }}"
  tasks:
    - name: Skip a host without updates
      when: updates is not changed
      ansible.builtin.meta: end_host

    - name: Read the name of the node
      when: reboots
      ansible.builtin.command: hostname
      changed_when: false
      register: node

    - name: Drain the node
      when: reboots
      delegate_to: "{{ manager }}"
      ansible.builtin.command: docker node update --availability drain {{ node.stdout }}

    - name: Install the updates
      ansible.builtin.apt:
        upgrade: safe

    - name: Reboot, and return to service
      when: reboots
      block:
        - name: Reboot the host
          ansible.builtin.reboot:
            test_command: "docker info | grep 'Swarm: active'"

        - name: Return the node to service
          delegate_to: "{{ manager }}"
          ansible.builtin.command: docker node update --availability active {{ node.stdout }}
          register: returned
          until: returned is succeeded
          retries: 60
          delay: 1
