---
# Starts no member.
- name: Prepare the hosts
  hosts: "{{ coracle_hosts }}"
  gather_facts: false
  strategy: ansible.builtin.linear
  any_errors_fatal: true
  become: true
  vars_files: [../vars/common.yml]
  tasks:
    - name: Copy the package
      coracle.etcd.cluster:
        step: upload
        source: "{{ coracle_run.packages[inventory_hostname] }}"
        target: "{{ coracle_upload }}{{ coracle_run.packages[inventory_hostname] | splitext | last }}"
        mode: "0644"
      when: inventory_hostname in coracle_run.packages

    - name: Install the package
      coracle.etcd.cluster:
        step: install_package
        path: "{{ coracle_upload }}{{ coracle_run.packages[inventory_hostname] | splitext | last }}"
      when: inventory_hostname in coracle_run.packages

    - name: Synchronise the clock
      coracle.etcd.cluster:
        step: sync_time
      when: inventory_hostname in coracle_run.enrol and not coracle_run.by_hand and coracle_time_sync | default(true) | bool
      register: coracle_prepared

- name: Check the hosts
  hosts: "{{ coracle_control }}"
  gather_facts: false
  vars_files: [../vars/common.yml]
  tasks:
    - name: Stop unless all hosts are prepared
      coracle.etcd.cluster:
        require: prepared
