"""The command `celery consumer`, which runs a Celery application's tasks on a host.

A node is a parent that has loaded the application, and these children:

- the host, which reads the queues and connects to the parent for each worker;
- a forked worker for each connection;
- a forked process for remote control, so that the parent needs no thread and no broker.

They share their state through files in a private directory. So it outlasts a killed
worker, and a reload, in which the parent replaces its program and keeps its children.
"""
