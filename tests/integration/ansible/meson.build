# The Ansible collection, over SSH on hosts made of namespaces.
process_tests += [['article-ansible-kept-folder', 'ordinary', [files('kept_folder_test.py'), build_root], {'build': 'plain'}]]
foreach what : ['deploy', 'upgrade', 'renew', 'members', 'restore', 'from_etcd', 'single',
                'bastion', 'by_hand', 'mistakes', 'survivor', 'dashboard', 'failures']
  process_tests += [['article-ansible-' + what.replace('_', '-'), 'release',
    [files(what + '_test.py'), build_root], {'build': 'plain'}]]
endforeach
