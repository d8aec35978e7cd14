"""The application that provides the management command."""

from django.apps import AppConfig


class ConsumerConfig(AppConfig):
    name = "goconsumer.django"
    label = "goconsumer"
