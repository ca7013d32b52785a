---
# Restores the whole cluster from a snapshot, an archive, a survivor or set-aside data (plugin_utils/restoring.py).
- name: Plan
  ansible.builtin.import_playbook: parts/plan.yml
  vars:
    coracle_playbook: restore

- name: Prepare
  hosts: localhost
  gather_facts: false
  become: true
  vars_files: [vars/common.yml]
  tasks:
    - name: Take the data of the newest survivor
      ansible.builtin.include_tasks: tasks/survivor.yml
      when: coracle_plan.survivors | length > 0 and not ansible_check_mode

    - name: Read the backup
      coracle.etcd.cluster:
        step: prepare_restore
      register: coracle_restore

    - name: Print what the backup holds
      ansible.builtin.debug:
        msg: "{{ coracle_restore.report }}"

    - name: Ask first
      ansible.builtin.include_tasks: tasks/confirm.yml
      loop: "{{ coracle_restore.questions }}"

- name: Install
  ansible.builtin.import_playbook: parts/install.yml

- name: Restore beside the old data
  hosts: "{{ coracle_hosts }}"
  gather_facts: false
  strategy: ansible.builtin.linear
  any_errors_fatal: true
  become: true
  vars_files: [vars/common.yml]
  tasks:
    - name: Copy the snapshot
      coracle.etcd.cluster:
        step: upload
        source: "{{ hostvars['localhost'].coracle_restore.snapshot }}"
        target: "{{ coracle_upload }}.db"
        mode: "0600"
      diff: false
      when: hostvars['localhost'].coracle_restore.is_new and inventory_hostname in coracle_run.start

    - name: Stage the data
      coracle.etcd.cluster:
        step: stage
        snapshot: "{{ coracle_upload }}.db"
      when: hostvars['localhost'].coracle_restore.is_new
      register: coracle_staged

- name: Commit
  hosts: "{{ coracle_control }}"
  gather_facts: false
  become: true
  vars_files: [vars/common.yml]
  tasks:
    - name: Stop unless all hosts are staged
      coracle.etcd.cluster:
        require: staged

    - name: Record the restore
      coracle.etcd.cluster:
        step: commit_restore
      when: coracle_restore.is_new

- name: Stop the old cluster
  hosts: "{{ coracle_hosts }}"
  gather_facts: false
  strategy: ansible.builtin.linear
  any_errors_fatal: true
  become: true
  vars_files: [vars/common.yml]
  tasks:
    - name: Swap the data
      coracle.etcd.cluster:
        step: swap
      register: coracle_swapped

- name: Check the hosts
  hosts: "{{ coracle_control }}"
  gather_facts: false
  vars_files: [vars/common.yml]
  tasks:
    - name: Stop unless all hosts are swapped
      coracle.etcd.cluster:
        require: swapped

- name: Configure
  ansible.builtin.import_playbook: parts/converge.yml
