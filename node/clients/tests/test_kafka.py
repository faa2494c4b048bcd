"""kcat, kafka-python and confluent-kafka against the gateway."""

import random
import socket
import struct
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from functools import partial
from threading import Event

import confluent_kafka
import confluent_kafka.admin
import kafka
import pytest


def numbers(*bounds):
    return [str(number) for number in range(*bounds)]


def librdkafka(town, peer=0, password=None):
    """Its settings for a broker. An empty password means no SASL."""
    password = town.token(peer) if password is None else password
    sasl = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.username": "me"}
    return {"bootstrap.servers": town.broker(peer), **({**sasl, "sasl.password": password} if password else {})}


class Confluent:
    def __init__(self, town, peer=0, password=None):
        self.settings = {**librdkafka(town, peer, password), "log_level": 2, "message.max.bytes": 2_000_000}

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
    def __init__(self, town, peer=0, password=None):
        names = {"sasl.username": "sasl_plain_username", "sasl.password": "sasl_plain_password"}
        settings = librdkafka(town, peer, password).items()
        self.settings = {names.get(name, name.replace(".", "_")): value for name, value in settings}

    def produce(self, topic, values, codec):
        producer = kafka.KafkaProducer(**self.settings, compression_type=codec)
        sent = [producer.send(topic, value.encode(), b"k", [("h", b"1")]) for value in values]
        producer.close(60)
        return [one.exception for one in sent if not one.succeeded()]

    def consume(self, topics, got, stop):
        group = {"group_id": "g", "auto_offset_reset": "earliest", "heartbeat_interval_ms": 200}
        consumer = kafka.KafkaConsumer(*topics, **self.settings, auto_commit_interval_ms=200, **group)
        while not stop.is_set():
            got += [record.value.decode() for records in consumer.poll(1000).values() for record in records]
        consumer.close()


def connect(town, peer=0):
    return socket.create_connection(tuple(town.broker(peer).split(":")), 30)


def exchange(connection, frame):
    """The frame that answers this one; None if the connection ends."""
    with suppress(ConnectionError), connection.makefile("rb") as answers:
        connection.sendall(struct.pack(">i", len(frame)) + frame)
        if length := answers.read(4):
            return answers.read(int.from_bytes(length, "big"))


def request(key, version, body=b""):
    return struct.pack(">hhih", key, version, 7, -1) + body


def shake_hands(connection, version):
    mechanism = struct.pack(">h", 5) + b"PLAIN"
    if (answer := exchange(connection, request(17, version, mechanism))) is None:
        raise ConnectionResetError
    assert answer == struct.pack(">ihi", 7, 0, 1) + mechanism


def ask(town, key, version, body=b"", peer=0):
    """The response of this very broker; a client would ask any that it knows. SASL goes as before Kafka 1.0."""
    with connect(town, peer) as connection:
        shake_hands(connection, 0)
        assert exchange(connection, f"\0me\0{town.token(peer)}".encode()) == b""
        return exchange(connection, request(key, version, body)) or b""


def wait_for_the_first_broker(town):
    def controller(peer):
        metadata, no_topics = 3, struct.pack(">i", 0)
        with suppress(ConnectionError):
            return ask(town, metadata, 1, no_topics, peer)[-8:-4]

    town.until(lambda: [controller(0), controller(1)], [struct.pack(">i", 0)] * 2)


@pytest.fixture(autouse=True)
def settled(town):
    """The second broker leads while the first one starts, and a group that meets there has to join again."""
    wait_for_the_first_broker(town)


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
        assert client(town).produce("a", numbers(5000), codec) == []
    assert "large" in str(client(town).produce("a", ["x" * 1_024_001], codecs[0])).lower()
    assert town.run(r"topic consume a -f %k,%h,%v\n") == [f"k,h=1,{number}" for number in range(5000)] * len(codecs)


@pytest.mark.parametrize("client", [Confluent, KafkaPython])
def test_a_group_rebalances_and_reads_everything_once(town, member, client):
    for topic in "ab":
        town.run(f"topic create {topic}")
        town.run(f"topic produce {topic}", [topic])
    first, end_first = member(client(town), ["a"])
    town.until(lambda: first, ["a"])
    second, end_second = member(client(town), ["a", "b"])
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
    got, _ = member(client(town, 1), ["a"])
    town.until(lambda: "g at 5" in str(town.run("topic show a", peer=2)))
    town.kill(0)
    town.run("topic produce a", numbers(5, 10), peer=2)
    town.until(lambda: "g at 10" in str(town.run("topic show a", peer=2)))
    # It may read on before it has joined the group there, and then once more from the cursor.
    assert got in (numbers(10), numbers(10) + numbers(5, 10))
    town.node(0)
    town.until(lambda: "g at 10" in str(town.run("topic show a", check=False)))
    assert client(town, 1).produce("a", ["10"], "gzip") == []
    town.until(lambda: "g at 11" in str(town.run("topic show a")))


def kcat(town, words, peer=0, password=None):
    settings = {**librdkafka(town, peer, password), "auto.offset.reset": "earliest", "check.crcs": "true"}
    return ["kcat", *(f"-X{name}={value}" for name, value in settings.items()), *words.split()]


def test_kcat(town):
    town.run(kcat(town, "-P -t a -K : -H h=1 -H h=2"), ["x:1", "y:2"])
    assert town.run(kcat(town, r"-C -t a -e -o -1 -f %o,%k,%s,%h\n")) == ["1,y,2,h=1,h=2"]
    assert town.run(kcat(town, "-G g -e a")) == ["1", "2"]
    town.run(kcat(town, "-P -t a", 2), ["3"])
    first = town.start(kcat(town, "-G g -u a", 2), stdout=subprocess.PIPE)
    assert first.stdout.readline() == "3\n"
    town.run(kcat(town, "-P -t b", 2), ["4"])
    assert town.run(kcat(town, "-G g -c 1 a b", 2)) == ["4"]


def complaint(town, words, password, peer=0):
    """What kcat says when it has failed, and printed nothing."""
    words = kcat(town, words, peer, password)
    ended = subprocess.run(words, input="x\n", capture_output=True, text=True, timeout=60, check=False)
    assert (ended.returncode, ended.stdout) == (1, "")
    return ended.stderr


def test_only_the_token_lets_clients_in(town):
    town.run("topic create a")
    town.run("topic produce a", ["secret"])
    for words in ("-C -e -t a", "-P -t a", "-P -t new"):
        assert "Topic authorization failed" in complaint(town, words, "")
    assert "the file `token`" in complaint(town, "-G g a", "")
    assert "SASL" in complaint(town, "-L -m 3", "")
    assert "TOPIC_AUTHORIZATION_FAILED" in str(Confluent(town, password="").produce("a", ["x"], "none"))
    # It raises the error, or returns it, depending on which of its first requests is refused first.
    with pytest.raises(kafka.errors.KafkaError, match="AuthorizationFailed"):
        kafka.KafkaProducer(**KafkaPython(town, password="").settings).send("a", b"x").get(60)
    for wrong in (town.token()[:-1], town.token(2)):
        assert "not this node's token" in complaint(town, "-L -m 3", wrong)
    assert "the gateway needs SASL/PLAIN" in town.log() and town.token()[:-1] not in town.log()
    assert town.run("topic consume a") == ["secret"] and '"new"' not in str(town.run("topic list --json"))


def test_a_connection_without_the_token_is_bounded_and_keeps_nobody_out(town):
    versions, fetch = request(18, 0), request(1, 0, struct.pack(">iiii", -1, 0, 0, 0))
    with connect(town) as connection:
        assert [bool(exchange(connection, versions)) for _ in range(17)] == [True] * 16 + [False]
    with connect(town) as connection:
        assert exchange(connection, versions + bytes(16 << 10)) is None
    for version, frame in [(0, b"\0me\0wrong"), (0, town.token().encode()), (1, fetch)]:
        with connect(town) as connection:
            shake_hands(connection, version)
            assert exchange(connection, frame) is None
    with connect(town) as connection:
        shake_hands(connection, 1)
        assert exchange(connection, request(36, 1, struct.pack(">i", 2) + b"\0\0"))[4:6] == struct.pack(">h", 58)
        assert exchange(connection, fetch) is None
    with ExitStack() as idle:
        strangers = [idle.enter_context(connect(town)) for _ in range(300)]
        assert ask(town, 1, 0, fetch[10:]) and strangers[0].recv(1) == b""


def test_brokers_with_different_tokens_say_so_and_an_open_one_needs_none(town):
    town.kill(1)
    (town.peer(1) / "token").unlink()
    town.nodes[1] = town.node(1)
    town.until(lambda: (town.peer(1) / "token").exists() and len(town.token(1)) == 64)
    wait_for_the_first_broker(town)
    assert "need the same token" in complaint(town, "-P -t a -X message.timeout.ms=5000", town.token(1), 1)
    for peer in (0, 1):
        town.kill(peer)
    town.node(0, "--kafka-open")
    town.until(lambda: "without a password" in town.log())
    assert Confluent(town, password="").produce("a", ["x"], "none") == []


def test_other_requests_are_refused_in_the_way_of_the_protocol(town):
    answer = partial(ask, town)
    create_topics, metadata, versions, unsupported = 19, 3, 18, 35
    assert answer(create_topics, 0) == answer(metadata, 9) == answer(metadata, 1, b"\x7f\xff\xff\xff") == b""
    town.until(lambda: 'api="19" version=0' in town.log() and 'api="Metadata" version=9' in town.log())
    assert answer(versions, 99).startswith(struct.pack(">ihi", 7, unsupported, 16))


def consumer(town, group="g", **settings):
    settings = {name.replace("_", "."): value for name, value in settings.items()}
    usual = {**librdkafka(town), "group.id": group, "auto.offset.reset": "earliest", "log_level": 2}
    return confluent_kafka.Consumer({**usual, **settings})


def next_value(reader):
    while (message := reader.poll(60)).error():
        pass
    return message.value().decode()


def test_a_group_behind_retention_reads_what_is_kept(town):
    town.run("topic create a --keep 1kB")
    town.run("topic produce a", numbers(900))
    town.run("topic cursor a g 1")
    town.run("topic produce a", numbers(900, 1800))
    town.until(lambda: town.run("topic consume a -n 1"), ["900"])
    assert town.run(kcat(town, "-G g -e a")) == numbers(900, 1800)


def test_a_broker_that_is_no_member_leads_no_more(town):
    town.run("topic create a", peer=1)
    town.run("topic produce a", ["before"], peer=1)
    for peer in (1, 2):
        town.run(f"member remove {town.run('keygen --show')[0]}", peer=peer)
    town.until(lambda: "has been removed" in town.log())
    town.run("topic produce a", ["after"], peer=1)
    assert Confluent(town).produce("a", ["kafka"], "none") == []
    assert town.run(kcat(town, "-C -t a -e")) == ["before", "after", "kafka"]


@pytest.mark.parametrize("asynchronous", [False, True])
def test_a_group_of_any_name_commits_after_every_message(town, asynchronous):
    town.run("topic create a")
    town.run("topic produce a", numbers(300))
    reader, begun = consumer(town, "app:prod/ü", enable_auto_commit=False), time.monotonic()
    reader.subscribe(["a"])
    for number in numbers(300):
        assert next_value(reader) == number
        reader.commit(asynchronous=asynchronous)
    reader.close()
    assert time.monotonic() - begun < 60
    assert consumer(town, "app:prod/ü").committed([confluent_kafka.TopicPartition("a", 0)], 30)[0].offset == 300


@pytest.mark.parametrize("client", [Confluent, KafkaPython])
def test_large_records_go_among_small_ones(town, member, client):
    values = [*numbers(500), "x" * 9000, random.Random(1).randbytes(500_000).hex(), *numbers(500)]
    assert client(town).produce("a", values, "gzip") == []
    got, _ = member(client(town), ["a"])
    town.until(lambda: got == values)


def test_throw_away_groups_leave_room_and_a_commit_keeps_its_metadata(town):
    town.run("topic create a")
    town.run("topic produce a", numbers(10))

    def commit(group, metadata):
        reader = consumer(town, group)
        reader.commit(offsets=[confluent_kafka.TopicPartition("a", 0, 3, metadata)], asynchronous=False)
        (committed,) = reader.committed([confluent_kafka.TopicPartition("a", 0)], 30)
        return committed.offset, committed.metadata

    with ThreadPoolExecutor(8) as pool:
        assert list(pool.map(commit, numbers(40), numbers(40))) == [(3, number) for number in numbers(40)]
    assert commit("0", "x" * 4000) == (3, "x" * 4000)
    with pytest.raises(confluent_kafka.KafkaException, match="OFFSET_METADATA_TOO_LARGE"):
        commit("0", "x" * 5000)
    town.run("topic pipe a copy --drain -- cat")
    assert town.run("topic consume copy") == numbers(10)


def test_a_commit_is_seen_at_once_through_another_member(town):
    town.run("topic create a")
    town.run("topic produce a", numbers(30))
    reader, partition = consumer(town), confluent_kafka.TopicPartition("a", 0)
    for offset in range(1, 30):
        town.run(f"topic cursor a g {offset}", peer=3)
        assert reader.committed([partition], 30)[0].offset == offset


def test_offsets_are_found_by_the_timestamps_of_records(town):
    producer, first = confluent_kafka.Producer(librdkafka(town)), 1_700_000_000_000
    for second in range(3):
        producer.produce("a", "x", timestamp=first + 1000 * second)
    assert producer.flush(60) == 0
    reader = consumer(town)
    asked = [confluent_kafka.TopicPartition("a", 0, first + 1000 * second) for second in (0, 1, 2, 9)]
    assert [reader.offsets_for_times([one], 30)[0].offset for one in asked] == [0, 1, 2, confluent_kafka.OFFSET_END]


def test_a_static_member_resumes_at_once_and_notices_a_new_topic(town):
    town.run("topic create a")
    for value in "12":
        town.run("topic produce a", [value])
        reader, begun = consumer(town, group_instance_id="one"), time.monotonic()
        reader.subscribe(["a"])
        assert next_value(reader) == value and time.monotonic() - begun < 20
        reader.close()
    reader = consumer(town, "other")
    reader.assign([confluent_kafka.TopicPartition("a", 0, 0)])
    assert [next_value(reader), next_value(reader)] == ["1", "2"]
    for peer in (0, 1):
        town.run("topic delete a", peer=peer)
    town.run("topic create a")
    town.run("topic produce a", "xyz")
    assert next_value(reader) == "x"


def test_topics_that_clients_create_have_the_retention_of_the_node(town):
    for peer in (0, 1):
        town.kill(peer)
        town.node(peer, "--kafka-keep 7d")
    admin = confluent_kafka.admin.AdminClient({**librdkafka(town), "log_level": 2})
    wait_for_the_first_broker(town)
    assert Confluent(town).produce("a", ["x"], "none") == []
    (described,) = admin.describe_configs([confluent_kafka.admin.ConfigResource("topic", "a")]).values()
    assert described.result(30)["retention.ms"].value == str(7 * 86_400_000)


def test_a_fetch_waits_for_its_least_bytes_and_a_produce_keeps_its_timeout(town):
    town.run("topic create a")
    town.run("topic produce a", ["x"])
    reader, begun = consumer(town, fetch_min_bytes=100_000, fetch_wait_max_ms=2000), time.monotonic()
    reader.assign([confluent_kafka.TopicPartition("a", 0, 0)])
    assert next_value(reader) == "x" and time.monotonic() - begun >= 2
    settings = {**librdkafka(town), "request.timeout.ms": 1, "retries": 0, "log_level": 2}
    producer = confluent_kafka.Producer(settings)
    town.until(lambda: producer.produce("a", "y") or producer.flush(10) or "RequestTimedOut" in town.log())
