"""A module of tasks that cannot be imported."""

import importlib

importlib.import_module("a_missing_dependency")
