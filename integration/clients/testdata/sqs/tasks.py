"""Celery as a job client; see sqs_jobs_test.go."""
import os
import sys
import time
from urllib.parse import urlsplit

from celery import Celery, signals

command, queue, *args = sys.argv[1:]
endpoint = urlsplit(os.environ["AWS_ENDPOINT_URL"])
key = "{AWS_ACCESS_KEY_ID}:{AWS_SECRET_ACCESS_KEY}".format_map(os.environ)

app = Celery("tasks", broker=f"sqs://{key}@{endpoint.netloc}")
app.conf.task_default_queue = queue
app.conf.broker_transport_options = {"is_secure": endpoint.scheme == "https"}


def report(line):
    os.write(1, f"{line}\n".encode())  # a worker redirects print to its log


@signals.worker_ready.connect
def ready(**_):
    report("ready")


@app.task
def run(job):
    report(f"started {job}")
    time.sleep(int(job.split(":")[1]))
    report("finished")


if command == "send":
    for job in args:
        run.delay(job)
else:
    app.worker_main(["--quiet", "worker", "--concurrency=1"])
