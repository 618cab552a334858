"""boto3 as a job client (see sqs_jobs_test.go), with a few more commands."""
import json
import sys
import time

import boto3

sqs = boto3.client("sqs")


def url_of(queue):
    return sqs.get_queue_url(QueueName=queue)["QueueUrl"]


def create(queue, timeout):
    sqs.create_queue(QueueName=queue, Attributes={"VisibilityTimeout": timeout})


def send(queue, *jobs):
    url = url_of(queue)
    attributes = {"from": {"DataType": "String", "StringValue": "boto3"}}
    entries = [{"Id": str(i), "MessageBody": job, "MessageAttributes": attributes} for i, job in enumerate(jobs)]
    for i in range(0, len(entries), 10):
        response = sqs.send_message_batch(QueueUrl=url, Entries=entries[i:i + 10])
        assert not response.get("Failed"), response


def messages(url):
    while True:
        response = sqs.receive_message(QueueUrl=url, WaitTimeSeconds=20, MessageAttributeNames=["All"])
        yield from response.get("Messages", [])


def work(queue, timeout):
    url = url_of(queue)
    print("ready")
    for message in messages(url):
        job, receipt = message["Body"], {"QueueUrl": url, "ReceiptHandle": message["ReceiptHandle"]}
        print("started", job)
        for second in range(int(job.split(":")[1])):
            if second > 0:
                sqs.change_message_visibility(**receipt, VisibilityTimeout=int(timeout))
            time.sleep(1)
        sqs.delete_message(**receipt)
        print("finished")


def take(queue):
    """Prints the body and the attributes of one message, and deletes it."""
    url = url_of(queue)
    message = next(messages(url))
    attributes = {name: a["StringValue"] for name, a in message.get("MessageAttributes", {}).items()}
    print(message["Body"], json.dumps(attributes, sort_keys=True))
    sqs.delete_message(QueueUrl=url, ReceiptHandle=message["ReceiptHandle"])


def await_empty(queue):
    url, counts = url_of(queue), ["ApproximateNumberOfMessages", "ApproximateNumberOfMessagesNotVisible"]
    while sqs.get_queue_attributes(QueueUrl=url, AttributeNames=counts)["Attributes"] != dict.fromkeys(counts, "0"):
        time.sleep(0.2)


globals()[sys.argv[1]](*sys.argv[2:])
