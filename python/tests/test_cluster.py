import os
import signal
import socket
import subprocess
import sys
import time

import pytest

import ottla


def listens(address):
    host, port = address.split(":")
    with socket.socket() as s:
        return s.connect_ex((host, int(port))) == 0


def test_killed_nodes_come_back_with_their_records(ottla_cluster):
    ottla_cluster.run("produce", "t", input="kept\n")
    before = ottla_cluster.nodes
    ottla_cluster.kill(1, 2, 3)
    assert not any(n.running or listens(n.address) for n in ottla_cluster.nodes)
    with pytest.raises(ottla.OttlaError, match="Start them together"):
        ottla_cluster.start(1)
    ottla_cluster.start(1, 2, 3)
    assert ottla_cluster.nodes == before
    assert ottla_cluster.run("consume", "t", "-c", "1") == "kept\n"


@pytest.mark.parametrize("ottla_configs", [{"auto.create.topics.enable": False, "num.partitions": 7}])
def test_configs_reach_the_node(ottla_node):
    assert "partitions 7" in ottla_node.run("topic", "create", "t")


def test_applies_a_file(tmp_path, monkeypatch):
    monkeypatch.setenv("OTTLA_PROFILE", "production")
    file = tmp_path / "a cluster.yaml"
    file.write_text("""schemas: [{subject: t-value, versions: [{schema: '"string"'}]}]""")
    with ottla.Cluster(apply=file) as cluster:
        assert "t-value" in cluster.run("schema", "list")
    with pytest.raises(ottla.OttlaError, match="closed"):
        cluster.kill(1)


def test_bad_config_is_named():
    with pytest.raises(ottla.OttlaError, match=r"num\.partitions"):
        ottla.Cluster(configs={"num.partitions": "many"})


OWNER = """
import os, sys, ottla
cluster = ottla.Cluster()
if os.fork():  # the child keeps the program's standard input open
    print(cluster.bootstrap, flush=True)
sys.stdin.read()
"""


@pytest.mark.parametrize("kill", [os.kill, os.killpg])
def test_nothing_is_left_of_a_killed_test(tmp_path, kill):
    env = {**os.environ, "TMPDIR": str(tmp_path)}
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen([sys.executable, "-c", OWNER], env=env, text=True, start_new_session=True, **pipes) as owner:
        address = owner.stdout.readline().strip()
        assert listens(address)
        assert any(tmp_path.iterdir())
        kill(owner.pid, signal.SIGKILL)
        deadline = time.monotonic() + 120
        while any(tmp_path.iterdir()):  # the last step of the program
            assert time.monotonic() < deadline
            time.sleep(0.05)
