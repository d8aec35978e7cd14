"""Django sends pre_migrate only to an application that has this module."""
