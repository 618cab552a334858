"""Stands in for a certifi with the cluster's authority, since a Celery worker's receives ignore AWS_CA_BUNDLE."""
import os


def where():
    return os.environ.get("AWS_CA_BUNDLE", os.devnull)
