# Installs Debian's engine and forms a swarm, as `launchpad apply` does with a minimal file of `kind: swarm`.
# It is written for speed: it gathers no facts, has as few tasks as possible, and joins all nodes at once.
- hosts: all
  become: true
  gather_facts: false
  vars:
    first: "{{ groups.managers[0] }}"
  tasks:
    - name: Install the engine
      ansible.builtin.apt:
        name: [docker.io, python3-docker]
        cache_valid_time: 3600

    - name: Start the engine
      ansible.builtin.systemd_service:
        name: docker
        state: started
        enabled: true

    - name: Create the swarm
      when: inventory_hostname == first
      community.docker.docker_swarm:
        state: present
        advertise_addr: "{{ inventory_hostname }}"
      register: swarm

    - name: Join the swarm
      when: inventory_hostname != first
      community.docker.docker_swarm:
        state: join
        advertise_addr: "{{ inventory_hostname }}"
        remote_addrs: ["{{ first }}:2377"]
        join_token: "{{ hostvars[first].swarm.swarm_facts.JoinTokens['Manager' if 'managers' in group_names else 'Worker'] }}"
