# The Ansible collection, over SSH on hosts made of namespaces.
process_tests += [['article-ansible-lint', 'release', [files('lint_test.py')], {'build': 'plain'}]]
foreach what : ['deploy', 'upgrade', 'renew', 'members', 'restore', 'from_etcd', 'single',
                'bastion', 'by_hand', 'mistakes', 'kept_folder', 'survivor', 'dashboard', 'failures']
  process_tests += [['article-ansible-' + what.replace('_', '-'), 'release',
    [files(what + '_test.py'), build_root], {'build': 'plain'}]]
endforeach
