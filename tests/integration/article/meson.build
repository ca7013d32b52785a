# Packages on hosts made of namespaces. The service's sandbox leaves no room for a sanitizer.
process_tests += [
  ['article-steps', 'ordinary', [files('steps_test.py'), build_root, files('../../../scripts/package-stage.sh'),
    clock_shift], {'build': 'plain'}],
  ['article-package', 'ordinary', [files('package_test.py'), build_root], {'build': 'plain'}],
  ['article-rpm', 'long-packages', [files('rpm_test.py'), meson.project_source_root()], {'build': 'plain'}],
  ['article-tarball', 'long-packages', [files('tarball_test.py'), files('../../../scripts/package-tarball.sh'),
    files('../runtime/old_kernel_test.py')], {'build': 'plain'}],
]
