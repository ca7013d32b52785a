---
# Tries the backups, and prints the members' problems.
- name: Complete the hosts
  hosts: "{{ coracle_hosts }}"
  gather_facts: false
  strategy: ansible.builtin.linear
  serial: [1, 100%]
  any_errors_fatal: true
  become: true
  vars_files: [../vars/common.yml]
  tasks:
    - name: Turn on backups, and drill the restore
      coracle.etcd.cluster:
        step: back_up
      register: coracle_backed_up

- name: Finish
  hosts: "{{ coracle_control }}"
  gather_facts: false
  become: true
  vars_files: [../vars/common.yml]
  tasks:
    - name: Ask the doctor
      coracle.etcd.cluster:
        require: backed_up
        step: finish
      delegate_to: "{{ coracle_via }}"
