project('sample')
test('forgotten', find_program('true'), args: files('listed_test.py'), suite: 'integration')
