# Spin's searches of the models (check.py). They need no program of ours, so they run in the build that every run has.
model_topics = ['topic-raft', 'topic-rollback', 'topic-lease', 'topic-lock', 'topic-replica', 'topic-origin',
  'topic-restore']
foreach row : [
  ['names', 'quick', 'names'],
  ['essential', 'essential', 'essential'],
  ['ordinary', 'ordinary', 'ordinary'],
  ['mistakes', 'ordinary', 'mistakes'],
  ['wide', 'search', 'search'],
]
  test('models-' + row[0], python, args: [files('check.py'), row[2]],
    suite: ['models', row[1]] + model_topics, timeout: row[1] == 'search' ? 2700 : 300)
endforeach
