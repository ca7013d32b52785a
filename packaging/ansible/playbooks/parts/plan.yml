---
# Looks at all hosts, and then refuses or plans. Nothing changes before the end of this file.
- name: Look at the hosts
  hosts: etcd
  gather_facts: false
  strategy: ansible.builtin.linear
  become: true
  vars_files: [../vars/common.yml]
  tasks:
    - name: Refuse --limit
      ansible.builtin.fail:
        msg: These playbooks do not take --limit, because each step depends on all hosts.
      when: ansible_limit is defined

    - name: Survey
      coracle.etcd.cluster:
        step: survey
        playbook: "{{ coracle_playbook }}"
      register: coracle_surveyed
      ignore_unreachable: true
      ignore_errors: true # a broken host counts as down, so that it can be removed

    - name: Do without sudo where the login is root
      ansible.builtin.set_fact:
        ansible_become: false
      when: coracle_surveyed.is_root | default(false)

- name: Plan
  hosts: localhost
  gather_facts: false
  become: true
  vars_files: [../vars/common.yml]
  tasks:
    - name: Compare the inventory, the hosts and the cluster
      coracle.etcd.cluster:
        step: plan
        playbook: "{{ coracle_playbook }}"
      register: coracle_plan

    - name: Print the plan
      ansible.builtin.debug:
        msg: "{{ coracle_plan.report }}"

    - name: Ask first
      ansible.builtin.include_tasks: ../tasks/confirm.yml
      loop: "{{ coracle_plan.questions }}"

    - name: Choose the hosts
      ansible.builtin.add_host:
        name: "{{ item }}"
        groups: coracle_planned
      loop: "{{ coracle_plan.hosts }}"
      changed_when: false
