---
- name: Try the certificates on one host
  coracle.etcd.cluster:
    step: configure
    state: verified
  delegate_to: "{{ coracle_via }}"
  when: coracle_plan.has_canary

- name: Hand out the certificates
  coracle.etcd.cluster:
    step: configure
  delegate_to: "{{ item }}"
  loop: "{{ coracle_plan.hosts }}"
  register: coracle_handed
