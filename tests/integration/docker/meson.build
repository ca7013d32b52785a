# The images under Docker, Compose and Swarm.
process_tests += [
  ['docker-health', 'essential', [files('health_test.py'), build_root]],
  ['docker-bitnami', 'ordinary', [files('bitnami_test.py'), build_root]],
  ['docker-compose', 'release', [files('compose_test.py'), build_root], {'build': 'plain', 'timeout': 900, 'patch': true}],
  ['docker-arm64', 'release', [files('arm64_test.py')], {'build': 'plain', 'timeout': 900}],
]
