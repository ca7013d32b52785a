---
# Renews all certificates. With `coracle_new_ca` it also replaces the CAs and all keys.
- name: Plan
  ansible.builtin.import_playbook: parts/plan.yml
  vars:
    coracle_playbook: renew

- name: Renew
  hosts: "{{ coracle_control }}"
  gather_facts: false
  become: true
  vars_files: [vars/common.yml]
  tasks:
    - name: Sign the certificates
      coracle.etcd.cluster:
        step: renew
      register: coracle_renewed

    - name: Hand out the certificates
      ansible.builtin.import_tasks: tasks/hand_out.yml

    - name: Switch the clients to the new CA
      ansible.builtin.include_tasks: tasks/rotate.yml
      when: coracle_plan.rotates and coracle_renewed.stage < 2

    - name: Wait until the clients have their files
      ansible.builtin.include_tasks: tasks/confirm.yml
      loop: "{{ coracle_renewed.questions }}"
      when: coracle_plan.rotates and coracle_renewed.stage < 3

    - name: Switch the members to the new CAs
      ansible.builtin.include_tasks: tasks/rotate.yml
      when: coracle_plan.rotates and coracle_renewed.stage < 3

    - name: Drop the old CAs
      ansible.builtin.include_tasks: tasks/rotate.yml
      when: coracle_plan.rotates and coracle_renewed.stage < 4

    - name: Close the connections of old certificates
      ansible.builtin.include_tasks: tasks/restart.yml
      loop: "{{ coracle_handed.results | selectattr('due') | map(attribute='item') | list }}"
      when: coracle_plan.rotates

    - name: Ask the doctor
      coracle.etcd.cluster:
        step: finish
      delegate_to: "{{ coracle_via }}"
