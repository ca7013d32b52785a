---
# Brings the planned hosts to what the inventory says.
- name: Enrol the members
  hosts: "{{ coracle_control }}"
  gather_facts: false
  become: true
  vars_files: [../vars/common.yml]
  tasks:
    - name: Make certificates and the operator's files
      coracle.etcd.cluster:
        step: enrol

    - name: Try the firewall's rules and the keys on one host
      coracle.etcd.cluster:
        step: configure
        state: verified
      delegate_to: "{{ coracle_via }}"
      when: coracle_plan.has_canary

- name: Configure the hosts
  hosts: "{{ coracle_hosts }}"
  gather_facts: false
  strategy: ansible.builtin.linear
  become: true
  vars_files: [../vars/common.yml]
  tasks:
    - name: Give the restored cluster its backup settings
      coracle.etcd.cluster:
        step: restore_backup_settings
      when: coracle_run.playbook == 'restore'
      ignore_unreachable: true
      ignore_errors: true # noqa: ignore-errors

    - name: Write keys, rules and settings, and start stopped members
      coracle.etcd.cluster:
        step: configure
      register: coracle_configured
      ignore_unreachable: true
      ignore_errors: true # the next play decides

    - name: Give the restored cluster its users
      coracle.etcd.cluster:
        step: restore_users
      when: coracle_run.playbook == 'restore'
      throttle: 1
      ignore_unreachable: true
      ignore_errors: true # noqa: ignore-errors

- name: Change one member at a time
  hosts: "{{ coracle_control }}"
  gather_facts: false
  become: true
  vars_files: [../vars/common.yml]
  tasks:
    - name: Choose the hosts that go on
      coracle.etcd.cluster:
        step: regroup
      register: coracle_plan

    - name: Wait for the cluster
      coracle.etcd.cluster:
        step: schedule
      delegate_to: "{{ coracle_via }}"
      register: coracle_schedule

    - name: Keep an emptied host from bootstrapping again
      coracle.etcd.cluster:
        step: configure
        state: configured
      delegate_to: "{{ item }}"
      loop: "{{ coracle_plan.start if coracle_plan.bootstraps else [] }}"

    - name: Restart members whose settings have changed
      ansible.builtin.include_tasks: ../tasks/restart.yml
      loop: "{{ coracle_schedule.restart }}"

    - name: Set up the users
      coracle.etcd.cluster:
        step: users
      delegate_to: "{{ coracle_via }}"

    - name: Add new members
      ansible.builtin.include_tasks: ../tasks/join.yml
      loop: "{{ coracle_schedule.join }}"

    - name: Stop unless all hosts are configured
      coracle.etcd.cluster:
        require: configured

- name: Finish
  ansible.builtin.import_playbook: finish.yml
