---
# Installs another package, one member at a time. The members may run etcd. Their settings stay.
- name: Plan
  ansible.builtin.import_playbook: parts/plan.yml
  vars:
    coracle_playbook: upgrade

- name: Check all hosts
  hosts: "{{ coracle_hosts }}"
  gather_facts: false
  strategy: ansible.builtin.linear
  any_errors_fatal: true
  become: true
  vars_files: [vars/common.yml]
  tasks:
    - name: Copy the package
      coracle.etcd.cluster:
        step: upload
        source: "{{ coracle_run.packages[inventory_hostname] }}"
        target: "{{ coracle_upload }}{{ coracle_run.packages[inventory_hostname] | splitext | last }}"
        mode: "0644"

    - name: Copy the package that replaces an RPM of etcd
      coracle.etcd.cluster:
        step: upload
        source: "{{ coracle_run.takeovers[inventory_hostname] }}"
        target: "{{ coracle_upload }}-takeover.rpm"
        mode: "0644"
      when: inventory_hostname in coracle_run.takeovers

    - name: Run the new release's preflight
      coracle.etcd.cluster:
        step: check_package
        path: "{{ coracle_upload }}{{ coracle_run.packages[inventory_hostname] | splitext | last }}"
      register: coracle_checked

    - name: Ask each host's member
      coracle.etcd.cluster:
        step: survey
      register: coracle_surveyed

- name: Upgrade one member at a time
  hosts: "{{ coracle_control }}"
  gather_facts: false
  become: true
  vars_files: [vars/common.yml]
  tasks:
    - name: Compare the members and the package
      coracle.etcd.cluster:
        require: checked
        step: schedule_upgrade
      register: coracle_upgrade

    - name: Ask first
      ansible.builtin.include_tasks: tasks/confirm.yml
      loop: "{{ coracle_upgrade.questions }}"

    - name: Open port 2379 between the members
      coracle.etcd.cluster:
        step: admit_members
      delegate_to: "{{ item }}"
      loop: "{{ coracle_plan.admit_members }}"

    - name: Save a snapshot
      coracle.etcd.cluster:
        step: snapshot
      delegate_to: "{{ coracle_upgrade.via }}"
      when: coracle_upgrade.due | length > 0

    - name: Upgrade
      ansible.builtin.include_tasks: tasks/upgrade.yml
      loop: "{{ coracle_upgrade.due }}"

- name: Finish
  ansible.builtin.import_playbook: parts/finish.yml
