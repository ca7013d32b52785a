# Hosts of their own, in network namespaces: as root, where the kernel permits them.
process_tests += [
  ['article-steps', 'ordinary', [files('steps_test.py'), build_root, files('../../../scripts/package-stage.sh'),
    clock_shift], {'build': 'plain', 'alone': true}],
  ['article-systemd', 'ordinary', [files('systemd_test.py'), build_root, files('../../../scripts/package-deb.sh')],
    {'build': 'plain', 'alone': true}],
  ['article-package', 'ordinary', [files('package_test.py'), build_root, files('../../../scripts/package-deb.sh')],
    {'build': 'plain', 'alone': true}],
  ['article-rpm', 'ordinary', [files('rpm_test.py'), meson.project_source_root(), build_root],
    {'build': 'plain', 'alone': true}],
  ['article-tarball', 'long-packages', [files('tarball_test.py'), files('../../../scripts/package-tarball.sh'),
    files('../runtime/old_kernel_test.py')], {'build': 'plain', 'alone': true}],
]
