"""`distrikv import`: what people have is taken in every form that they have it in. samples/ holds the same
records as each program would write them."""

import gzip
import http.client
import json
import os
import pathlib
import subprocess
import unittest

import msgpack
import zmq

from one_node import PROGRAMS, OneNodeTest

SAMPLES = pathlib.Path(__file__).parent / "samples"
RECORDS = {"city/delhi": "Delhi", "city/köln": 'Dom; "Rhein",\nAltstadt', "empty": "", "number": "5"}
FORMS = ("lines.jsonl", "array.json", "table.csv", "consul.json", "etcd.json")
ERROR, UNKNOWN_OUTCOME = 0, 8


class ImportTest(OneNodeTest):
    def taken(self, text, *options):
        """What is stored after the import of `text`, and nothing else was before."""
        finished = self.distrikv("import", *options, text=text)
        self.assertEqual(finished.returncode, 0, finished.stderr)
        return self.stored()

    def refused(self, text, *options, stored=0):
        """What it says of a mistake, after so many records were stored."""
        finished = self.distrikv("import", *options, text=text)
        self.assertEqual(finished.returncode, 4 if stored else 2, finished.stderr)
        self.assertEqual(len(self.stored()), stored)
        return finished.stderr.decode()

    def warned(self, text, records):
        """The warnings of an import that must store exactly `records`."""
        finished = self.distrikv("import", text=text)
        self.assertEqual((finished.returncode, self.stored()), (0, records), finished.stderr)
        return finished.stderr.decode()

    def test_takes_each_form_in_each_encoding(self):
        for form in FORMS:
            text = (SAMPLES / form).read_text(encoding="utf-8")
            for encoding in ("utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be"):
                with self.subTest(form=form, encoding=encoding):
                    self.assertEqual(self.taken(text.encode(encoding)), RECORDS)
            with self.subTest(form=form, encoding="big-endian with a mark"):
                self.assertEqual(self.taken(("\ufeff" + text).encode("utf-16-be")), RECORDS)

    def test_takes_lines_that_end_as_on_windows(self):
        for form in FORMS:
            with self.subTest(form=form):
                text = (SAMPLES / form).read_bytes().replace(b"\n", b"\r\n")
                records = self.taken(text)
                # Within a cell it is the cell's.
                records["city/köln"] = records["city/köln"].replace("\r", "")
                self.assertEqual(records, RECORDS)

    def test_takes_a_file_by_its_name(self):
        for form in FORMS:
            with self.subTest(form=form):
                self.assertEqual(self.taken(b"", str(SAMPLES / form)), RECORDS)
        finished = self.distrikv("import", "/nowhere/at/all")
        self.assertEqual(finished.returncode, 2)
        self.assertIn(b"/nowhere/at/all", finished.stderr)

    def test_takes_what_export_writes(self):
        for options in ((), ("--format", "msgpack")):
            self.distrikv("import", SAMPLES / "lines.jsonl")
            exported = self.distrikv("export", *options).stdout
            self.stored()
            self.assertEqual(self.taken(exported), RECORDS)
            self.assertEqual(self.taken(exported, *options), RECORDS)

    def test_a_repeated_write_does_not_replace_a_later_one(self):
        """A relay reports the first write as unknown_outcome, after another client has written the same key."""
        context = self.enterContext(zmq.Context())
        front, back = (self.enterContext(context.socket(kind)) for kind in (zmq.ROUTER, zmq.DEALER))
        front.linger, back.linger, back.rcvtimeo = 0, 0, 60_000
        relay = self.node.replace(":7001", ":7011")
        front.bind(f"tcp://{relay}")
        back.connect(f"tcp://{self.node}")
        self.distrikv("set", "k", "old").check_returncode()  # so that the epochs are not raised
        (self.folder / "k.jsonl").write_text('{"key": "k", "value": "imported"}')
        importer = self.enterContext(subprocess.Popen([os.path.join(PROGRAMS, "distrikv"), "--node", relay, "--timeout", "60",
                                                       "import", self.folder / "k.jsonl"], stdout=subprocess.DEVNULL))
        self.addCleanup(importer.kill)
        writes = 0
        while importer.poll() is None:
            if not front.poll(10):
                continue
            sender, request = front.recv_multipart()
            back.send(request)
            reply = back.recv().replace(self.node.encode(), relay.encode())
            if b"imported" in request and (writes := writes + 1) == 1:
                self.distrikv("set", "k", "later").check_returncode()
                reply = msgpack.packb([1, ERROR, msgpack.unpackb(request)[2], [UNKNOWN_OUTCOME, "the epoch has ended"]])
            front.send_multipart([sender, reply])
        self.assertEqual((importer.returncode, self.stored()), (0, {"k": "later"}))
        self.assertGreater(writes, 1)

    def test_base64_is_never_taken_for_text(self):
        consul = b'{"key":"c","flags":0,"value":"NQ=="}\n'
        self.assertIn("--format consul", self.refused(consul))
        self.assertEqual(self.taken(consul, "--format", "consul"), {"c": "5"})
        self.assertEqual(self.taken(consul, "--format", "json"), {"c": "NQ=="})
        self.assertIn("--format json", self.distrikv("import", text=b"[" + consul + b"]").stderr.decode())
        self.assertEqual(self.stored(), {"c": "5"})
        etcd = b'{"key":"Yw==","create_revision":2,"mod_revision":2,"version":1,"value":"NQ=="}\n'
        self.assertIn("--format etcd", self.refused(etcd))
        self.assertEqual(self.taken(etcd, "--format", "etcd"), {"c": "5"})
        self.assertEqual(self.taken(b'{"header":{"cluster_id":1,"revision":1}}'), {})

    def test_a_code_page_must_be_named(self):
        text = "key;value\ncity;Köln\n".encode("windows-1252")
        self.assertIn("--encoding", self.refused(text))
        self.assertIn("line 2", self.refused(text))
        self.assertEqual(self.taken(text, "--encoding", "windows-1252"), {"city": "Köln"})
        self.assertIn('"nonsense"', self.refused(text, "--encoding", "nonsense"))

    def test_takes_tables_as_spreadsheets_save_them(self):
        for text in ("key;value\na;1,5\n", "key\tvalue\na\t1,5\n", '"Key","Value"\r\n"a","1,5"\r\n',
                     'value,ttl,key\n"1,5",,a', "key;value\n\na;1,5\n;\n   \n", "key;value;\ra;1,5;\r", "sep=;\nkey ;value \na;1,5\n"):
            with self.subTest(text=text):
                self.assertEqual(self.taken(text.encode()), {"a": "1,5"})

    def test_takes_times_to_live(self):
        self.distrikv("import", text=b"key,value,ttl\na,1,7d\nb,2,forever\n")
        self.assertGreater(int(self.distrikv("ttl", "a").stdout.removesuffix(b"ms\n")), 6 * 86_400_000)
        self.assertEqual(self.distrikv("ttl", "b").stdout, b"forever\n")
        self.stored()
        self.assertIn("line 2", self.refused(b"key,value,ttl\na,1,soon\n"))

    def test_keeps_ttl_and_content_type_in_every_spelling(self):
        line = b'{"key":"a","value":"b","content_type":"text/css",%s}'
        for text in (line % b'"ttl":"1h"', line % b'"ttl_ms":3600000.0', line % b'"op":"put","ttl":null,"ttl_ms":3.6e6',
                     b"key,value,ttl_ms,content_type\na,b,3600000.0,text/css\n"):
            with self.subTest(text=text):
                self.assertEqual(self.distrikv("import", text=text).stderr, b"")
                connection = http.client.HTTPConnection(self.node.split(":")[0], 8080, timeout=60)
                self.addCleanup(connection.close)
                connection.request("HEAD", "/v1/kv/a")
                headers = connection.getresponse().headers
                self.assertEqual(self.stored(), {"a": "b"})
                self.assertEqual(headers["Content-Type"], "text/css")
                self.assertIn(int(headers["X-TTL-Ms"]), range(3_000_000, 3_600_002))
        self.assertEqual(self.taken(line % b'"ttl_ms":null'), {"a": "b"})
        for wrong in (b'"ttl":30', b'"ttl_ms":1.5', b'"ttl_ms":-1', b'"ttl_ms":"30.000"', b'"ttl":"1s","ttl_ms":5'):
            self.assertIn("ttl", self.refused(line % wrong))

    def test_drops_no_field_silently(self):
        self.assertEqual(self.warned(b'{"key":"a","value":"b","expires":[5]}' * 2, {"a": "b"}).count('"expires"'), 1)
        self.assertEqual(self.warned(b'{"key":"a","value":"b","version":"1-2"}', {"a": "b"}), "")
        self.assertIn('"flags"', self.warned(b'[{"key":"c","flags":7,"value":"NQ=="}]', {"c": "5"}))
        self.assertIn("twice", self.refused(b'{"key":"a","value":"b","value":"c"}'))
        self.assertIn("'op'", self.refused(b'{"op":"delete","key":"a","value":"b"}'))

    def test_guesses_no_format_from_one_field(self):
        for text in (b'{"kvs":[{"key":"name","value":"true"}]}', b'[{"key":"name","value":"true","flags":"x"}]',
                     b'[{"key":"name","value":"x"},{"key":"name","value":"true","flags":0}]'):
            self.assertIn("--format json", self.refused(text))
            self.assertEqual(self.taken(text, "--format", "json"), {"name": "true"})
        self.assertIn('"kvs"', self.warned(b'{"key":"a","value":"b","kvs":[]}', {"a": "b"}))

    def test_says_what_an_etcd_export_lacks(self):
        whole = (SAMPLES / "etcd.json").read_bytes()
        self.assertEqual(self.warned(whole, RECORDS), "")
        self.assertIn("partial", self.warned(whole.replace(b'"count"', b'"more":true,"count"'), RECORDS))
        self.assertIn("lease", self.warned(whole.replace(b'"version"', b'"lease":7,"version"'), RECORDS))

    def test_takes_the_output_of_the_consul_api(self):
        entries = [{"LockIndex": 0, "Key": key, "Flags": 0, "Value": value, "CreateIndex": 5, "ModifyIndex": 5}
                   for key, value in (("a/", None), ("a/b", "NQ=="))]
        self.assertEqual(self.warned(json.dumps(entries).encode(), {"a/": "", "a/b": "5"}), "")

    def test_quotes_between_tabs_swallow_no_rows(self):
        text = b'key\tvalue\na\t"\nb\tx\nc\t"\n'
        self.assertIn("--format tsv", self.refused(text))
        self.assertEqual(self.taken(text, "--format", "tsv"), {"a": '"', "b": "x", "c": '"'})
        self.assertEqual(self.taken(text, "--format", "csv"), {"a": "\nb\tx\nc\t"})
        self.assertIn("--format tsv", self.warned(b'key\tvalue\na\t"x\ny"\n', {"a": "x\ny"}))

    def test_takes_concatenated_files(self):
        for form in FORMS:
            self.assertEqual(self.taken((SAMPLES / form).read_bytes() * 2), RECORDS)
        for header in ('\ufeff"Key","Value"', "sep=,\nkey,value"):
            self.assertIn("header", self.warned(f"{header}\na,1\n{header}\nb,2\n".encode(), {"a": "1", "b": "2"}))
        self.assertIn("line 3", self.refused(b"key,value\na,1\nvalue,key\n2,b\n"))

    def test_the_header_shows_whether_cells_are_padded(self):
        self.assertIn("spaces", self.warned(b'key, value\na , 1\nb, " 2,3" \n', {"a": "1", "b": " 2,3"}))
        self.assertEqual(self.taken(b"key,value\na, 1\n"), {"a": " 1"})

    def test_takes_gzip_only_when_it_is_intact(self):
        value = os.urandom(100_000).hex()
        packed = gzip.compress(f"key,value\na,{value}\n".encode())
        self.assertEqual(self.taken(packed + gzip.compress(b"b,2\n")), {"a": value, "b": "2"})
        for damaged in (packed[:-1], packed[:70_000], packed[:-8] + bytes(8), packed + b"b,2\n"):
            self.assertIn("gzip", self.refused(damaged))

    def test_an_invalid_record_among_the_first_thousand_stores_nothing(self):
        self.assertIn("line 3", self.refused(b"key,value\na,1\n,2\nb,3\n"))
        self.assertIn("line 3", self.refused(b"key,value,content_type\na,1,\nb,2,css\n"))

    def test_names_what_it_does_not_understand(self):
        for text, *words in (("key,value,city,x\na,1,2,3\n", '"city"', '"x"'),
                             ("key,value,\na,1,2\n", "line 2", "column 3"), ("key,value,key\na,1,b\n", '"key"'),
                             ("key,ttl\na,7d\n", "value"), ("a,1\nb,2\n", "line 1", "key", "value"),
                             ("not json\n", "line 1"), ("key,value\na,1\nb\n", "line 3"),
                             ('key,value\na,"1\n', "line 2", "quote"), ('key,value\na,"1" 2\n', "line 2", "quote"),
                             ('{"key":"a"}\n', "line 1", "value"), ('{"key":"a","value":"1"}\n\n{"key":\n', "line 3"),
                             ("[1]", "record 1"), ('[["a","1"]]', "record 1"), ('[{"key":"a","value":"1"} {"key":"b","value":"2"}]', "record 2"),
                             ('[{"key":"a","value":"1"}', "record 2")):
            with self.subTest(text=text):
                told = self.refused(text.encode())
                for word in (*words, "nothing was stored"):
                    self.assertIn(word, told)

    def test_says_how_to_go_on_after_a_mistake(self):
        lines = [json.dumps({"key": f"k{i}", "value": "v"}) for i in range(3000)]
        table = "key,value\n" + "".join(f"k{i},v\n" for i in range(3000))
        for text, place in (("\n".join([*lines, "{"]), "line 3001"), ("[" + ",".join([*lines, "{"]), "record 3001"),
                            (table + "too,many,cells\n", "line 3002")):
            with self.subTest(text=text[:20]):
                told = self.refused(text.encode(), stored=3000)
                for word in (place, "3000 records were stored", "again"):
                    self.assertIn(word, told)
        told = self.refused("\n".join([*lines[:999], json.dumps({"key": "k" * 481, "value": ""})]).encode())
        self.assertIn("line 1000", told)

    def test_a_stdin_that_cannot_be_read_is_no_empty_one(self):
        finished = subprocess.run(["sh", "-c", 'exec "$@" </tmp', "sh", os.path.join(PROGRAMS, "distrikv"), "import",
                                   "--node", self.node],
                                  capture_output=True, timeout=60, check=False)
        self.assertEqual(finished.returncode, 2)
        self.assertIn(b"cannot read the input", finished.stderr)
        self.assertEqual(self.taken(b""), {})


if __name__ == "__main__":
    unittest.main()
