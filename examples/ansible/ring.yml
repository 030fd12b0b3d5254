# Takes hosts with the murmur package to the ring in inventory.yml. Run it again after a change to that file, or
# after an interruption. It retires only the hosts in murmur_retired, and deletes no data.
#
#   murmur cluster join-token --first 10.0.0.1:7946,10.0.0.2:7946 --cluster orders --quiet >join    # once
#   ansible-playbook -i inventory.yml ring.yml
#
# Keep the file join beside the inventory, and secret. Before its last seed retires, replace it with the output of
# `murmur cluster join-token --quiet` on a member. The commands expect each host's API at its default address.

- name: Start the agents
  hosts: murmur
  become: true
  gather_facts: false
  any_errors_fatal: true
  vars: &shared
    max_wait: '{{ murmur_timeout | default(3600) }}'
    retired: '{{ groups.murmur_retired | default([]) }}'
    successors: >-
      {{ retired | map('extract', hostvars) | map(attribute='murmur_successor', default='') | select }}
    # A host that stays, and if possible is a member already.
    contact: "{{ (groups.murmur | reject('in', successors) + groups.murmur) | first }}"
    # An agent that has just started may not have heard from its seeds, the voters or a successor.
    transient_errors: [seed.silent, ring.stale, node.unknown]
    host_settings:
      name: '{{ inventory_hostname }}'
      rack: '{{ murmur_rack }}'
      standby: '{{ inventory_hostname in successors }}'
      join: /etc/murmur/join
      dataDir: /var/lib/murmur
    settings: '{{ host_settings | combine(murmur_settings) }}'
  tasks:
    - name: Check that no host both stays and retires, and that successors stay
      ansible.builtin.assert:
        that:
          - groups.murmur | intersect(retired) == []
          - successors is subset(groups.murmur)
      run_once: true

    - name: Install the join token
      ansible.builtin.copy:
        src: '{{ inventory_dir }}/join'
        dest: /etc/murmur/join
        owner: murmur
        mode: '0600'
      diff: false

    - name: Install the settings
      ansible.builtin.copy:
        content: |
          # Revision {{ murmur_revision }}
          {{ settings | to_nice_yaml }}
        dest: /etc/murmur/agent.yaml
        mode: '0644'
        validate: murmur agent --config %s --check --strict

    - name: Start the service
      ansible.builtin.systemd_service: { name: murmur, state: started, enabled: true }

    - name: Read the status
      ansible.builtin.command: murmur status --json
      register: status
      changed_when: false

    # A host that is unreachable, excluded by --limit or retired may have a ring.
    - name: Bootstrap the ring, if every host has answered without one
      ansible.builtin.command: murmur cluster bootstrap --if-needed --wait --json
      run_once: true
      when:
        - retired == [] and ansible_play_hosts is superset(groups.murmur)
        - groups.murmur | map('extract', hostvars, ['status', 'stdout']) | map('from_json') | selectattr('epoch') == []
      register: result
      until: &final result.rc == 0 or (result.stderr_lines[-1] | from_json).error.code not in transient_errors
      retries: 24
      timeout: '{{ max_wait }}'
      changed_when: &changed result.rc == 0 and (result.stdout | from_json).changed

- name: Restart the agents that run with other settings
  hosts: murmur
  become: true
  gather_facts: false
  any_errors_fatal: true
  serial: 1
  vars: *shared
  tasks:
    # This takes the place of a handler, which a killed run would lose.
    - name: Look for settings that are newer than the agent's start
      ansible.builtin.command: find /etc/murmur/agent.yaml -newer {{ settings.dataDir }}/agent.pid
      register: newer
      changed_when: false

    - name: Restart one agent
      when: newer.stdout != ''
      block:
        - name: Drain it once the others can spare it
          ansible.builtin.command: murmur drain --if-safe --wait {{ max_wait }}

        - name: Restart the service
          ansible.builtin.systemd_service: { name: murmur, state: restarted }

        - name: Wait until it is ready
          ansible.builtin.command: murmur health --wait {{ max_wait }}
          when: inventory_hostname not in successors
          changed_when: false

- name: Complete the ring
  hosts: murmur
  become: true
  gather_facts: false
  any_errors_fatal: true
  vars: *shared
  tasks:
    - name: Wait for the joins
      ansible.builtin.command: murmur wait --normal {{ inventory_hostname }} --timeout {{ max_wait }}
      when: inventory_hostname not in successors
      changed_when: false

    - name: Create the keyspaces
      ansible.builtin.command: murmur keyspace create {{ item.key }} --replication {{ item.value }} --if-needed --wait --json
      loop: '{{ murmur_keyspaces | dict2items }}'
      run_once: true
      delegate_to: '{{ contact }}'
      register: result
      until: *final
      timeout: '{{ max_wait }}'
      changed_when: *changed

- name: Retire and exchange hosts
  hosts: murmur_retired
  become: true
  gather_facts: false
  vars: *shared
  tasks:
    # The decommission would only warn.
    - name: Check that the node is not down
      ansible.builtin.command: murmur status --state normal --json
      delegate_to: '{{ contact }}'
      register: result
      changed_when: false
      failed_when: >-
        result.rc != 0 or inventory_hostname in
        (result.stdout | from_json).nodes | selectattr('liveness', '==', 'down') | map(attribute='name')

    - name: Decommission the node
      ansible.builtin.command: >-
        murmur decommission {{ murmur_host_id | default(inventory_hostname) }} --if-needed --wait --json
        {{ '--to ' ~ murmur_successor if murmur_successor is defined else '' }}
      delegate_to: '{{ contact }}'
      register: result
      until: *final
      timeout: '{{ max_wait }}'
      changed_when: *changed

    # The agent exits by itself, and the host may be gone by a later run.
    - name: Disable the service
      ansible.builtin.systemd_service: { name: murmur, enabled: false }
      ignore_unreachable: true
