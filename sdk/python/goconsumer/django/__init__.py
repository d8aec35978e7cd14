"""A backend for Django's Tasks framework. Add this package to INSTALLED_APPS."""
