#!/usr/bin/python
DOCUMENTATION = """
module: cluster
short_description: Take one step of a playbook
description: This file only documents the action of the same name.
author: Coracle maintainers
options:
  require: {description: Fail unless all planned hosts have registered a success as C(coracle_REQUIRE)., type: str}
  step: {description: The step to take. See C(action/cluster.py)., type: str}
  state: {description: For the step C(configure). See the module C(member)., type: str}
  playbook: {description: For the steps C(survey) and C(plan)., type: str}
  host: {description: The inventory's host that the step concerns., type: str}
"""
