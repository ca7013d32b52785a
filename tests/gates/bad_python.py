"""A bad sample for the gates: an unused import, and a function without annotations."""
import os


def twice(number):
    return 2 * number
