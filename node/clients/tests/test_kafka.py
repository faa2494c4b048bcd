"""kcat, kafka-python and confluent-kafka against the gateway."""

import socket
import struct
import subprocess
from concurrent.futures import ThreadPoolExecutor
from threading import Event

import confluent_kafka
import kafka
import pytest


def numbers(*bounds):
    return [str(number) for number in range(*bounds)]


class Confluent:
    def __init__(self, brokers):
        self.settings = {"bootstrap.servers": brokers, "log_level": 2}

    def produce(self, topic, values, codec):
        producer = confluent_kafka.Producer({**self.settings, "enable.idempotence": True, "compression.type": codec})
        errors = []
        for value in values:
            producer.produce(
                topic, value, "k", headers=[("h", b"1")], on_delivery=lambda error, _: errors.append(error)
            )
        assert producer.flush(60) == 0
        return [error for error in errors if error]

    def consume(self, topics, got, stop):
        group = {"group.id": "g", "auto.offset.reset": "earliest", "heartbeat.interval.ms": 200}
        consumer = confluent_kafka.Consumer({**self.settings, **group, "auto.commit.interval.ms": 200})
        consumer.subscribe(topics)
        while not stop.is_set():
            got += [message.value().decode() for message in consumer.consume(100, 0.1) if not message.error()]
        consumer.close()


class KafkaPython:
    def __init__(self, brokers):
        self.brokers = brokers.split(",")

    def produce(self, topic, values, codec):
        producer = kafka.KafkaProducer(bootstrap_servers=self.brokers, compression_type=codec)
        sent = [producer.send(topic, value.encode(), b"k", [("h", b"1")]) for value in values]
        producer.close(60)
        return [one.exception for one in sent if not one.succeeded()]

    def consume(self, topics, got, stop):
        group = {"group_id": "g", "auto_offset_reset": "earliest", "heartbeat_interval_ms": 200}
        consumer = kafka.KafkaConsumer(*topics, bootstrap_servers=self.brokers, auto_commit_interval_ms=200, **group)
        while not stop.is_set():
            got += [record.value.decode() for records in consumer.poll(1000).values() for record in records]
        consumer.close()


@pytest.fixture
def member(town):
    """Starts a member of the group. Gives the list of what it reads, and a function that ends it."""
    stops = []

    def start(client, topics):
        got, stop = [], Event()
        stops.append(stop)
        running = pool.submit(client.consume, topics, got, stop)
        return got, lambda: (stop.set(), running.result(60))

    with ThreadPoolExecutor() as pool:
        yield start
        for stop in stops:
            stop.set()


@pytest.mark.parametrize(
    "client, codecs", [(Confluent, ["none", "gzip", "snappy", "lz4", "zstd"]), (KafkaPython, [None, "gzip", "snappy"])]
)
def test_producers_keep_their_order_in_any_compression(town, client, codecs):
    for codec in codecs:
        assert client(town.broker()).produce("a", numbers(5000), codec) == []
    assert "large" in str(client(town.broker()).produce("a", ["x" * 9000], codecs[0])).lower()
    assert town.run(r"topic consume a -f %k,%h,%v\n") == [f"k,h=1,{number}" for number in range(5000)] * len(codecs)


@pytest.mark.parametrize("client", [Confluent, KafkaPython])
def test_a_group_rebalances_and_reads_everything_once(town, member, client):
    for topic in "ab":
        town.run(f"topic create {topic}")
        town.run(f"topic produce {topic}", [topic])
    first, end_first = member(client(town.broker()), ["a"])
    town.until(lambda: first, ["a"])
    second, end_second = member(client(town.broker()), ["a", "b"])
    town.until(lambda: second, ["b"])
    end_first()
    town.run("topic produce a", ["more"])
    town.until(lambda: second, ["b", "more"])
    end_second()
    town.run("topic produce a", ["last"], peer=1)
    assert town.run("topic consume a --group g", peer=1) == ["last"]


@pytest.mark.parametrize("client", [Confluent, KafkaPython])
def test_a_consumer_goes_on_elsewhere_when_its_node_dies(town, member, client):
    town.run("topic create a", peer=2)
    town.run("topic produce a", numbers(5), peer=2)
    got, _ = member(client(town.broker(1)), ["a"])
    town.until(lambda: "g at 5" in str(town.run("topic show a", peer=2)))
    town.kill(0)
    town.run("topic produce a", numbers(5, 10), peer=2)
    town.until(lambda: "g at 10" in str(town.run("topic show a", peer=2)))
    # It may read on before it has joined the group there, and then once more from the cursor.
    assert got in (numbers(10), numbers(10) + numbers(5, 10))
    town.node(0)
    town.until(lambda: "g at 10" in str(town.run("topic show a", check=False)))
    assert client(town.broker(1)).produce("a", ["10"], "gzip") == []
    town.until(lambda: "g at 11" in str(town.run("topic show a")))


def test_kcat(town):
    def kcat(words, peer=0):
        return [
            "kcat",
            "-b",
            town.broker(peer),
            "-X",
            "auto.offset.reset=earliest",
            "-X",
            "check.crcs=true",
            *words.split(),
        ]

    town.run(kcat("-P -t a -K : -H h=1 -H h=2"), ["x:1", "y:2"])
    assert town.run(kcat(r"-C -t a -e -o -1 -f %o,%k,%s,%h\n")) == ["1,y,2,h=1,h=2"]
    assert town.run(kcat("-G g -e a")) == ["1", "2"]
    town.run(kcat("-P -t a", 2), ["3"])
    first = town.start(kcat("-G g -u a", 2), stdout=subprocess.PIPE)
    assert first.stdout.readline() == "3\n"
    town.run(kcat("-P -t b", 2), ["4"])
    assert town.run(kcat("-G g -c 1 a b", 2)) == ["4"]


def test_other_requests_are_refused_in_the_way_of_the_protocol(town):
    def answer(key, version, body=b""):
        request = struct.pack(">hhih", key, version, 7, -1) + body
        with socket.create_connection(tuple(town.broker().split(":")), 30) as connection:
            connection.sendall(struct.pack(">i", len(request)) + request)
            return connection.recv(1000)[4:]

    create_topics, metadata, versions, unsupported = 19, 3, 18, 35
    assert answer(create_topics, 0) == answer(metadata, 9) == answer(metadata, 1, b"\x7f\xff\xff\xff") == b""
    assert answer(versions, 99).startswith(struct.pack(">ihi", 7, unsupported, 13))
