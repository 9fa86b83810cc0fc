"""`distrikv import`: what people have is taken in every form that they have it in. samples/ holds the same
records as each program would write them."""

import base64
import bz2
import contextlib
import gzip
import http.client
import io
import itertools
import json
import lzma
import os
import pathlib
import re
import subprocess
import tarfile
import unittest
import zipfile

import msgpack
import zmq

from one_node import PROGRAMS, OneNodeTest

SAMPLES = pathlib.Path(__file__).parent / "samples"
RECORDS = {"city/delhi": "Delhi", "city/köln": 'Dom; "Rhein",\nAltstadt', "empty": "", "number": "5"}
FORMS = ("lines.jsonl", "array.json", "table.csv", "consul.json", "etcd.json")
ERROR, UNKNOWN_OUTCOME = 0, 8
MIB = 1 << 20


def etcd_export(records, **fields):
    """As `etcdctl get -w json` writes it, which omits empty values."""
    def encoded(text):
        return base64.b64encode(text.encode()).decode()

    kvs = [{"key": encoded(key), "create_revision": 2, "mod_revision": 2, "version": 1, **({"value": encoded(value)} if value else {})}
           for key, value in records.items()]
    return json.dumps({"header": {"cluster_id": 1}, "kvs": kvs, "count": len(kvs), **fields}).encode()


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

    def warned(self, text, records, *options):
        """The warnings of an import that must store exactly `records`."""
        finished = self.distrikv("import", *options, text=text)
        self.assertEqual((finished.returncode, self.stored()), (0, records), finished.stderr)
        return finished.stderr.decode()

    def test_takes_each_form_in_each_encoding(self):
        for form in FORMS:
            text = (SAMPLES / form).read_text(encoding="utf-8")
            for encoding in ("utf-8", "utf-8-sig", "utf-16", "utf-32"):
                with self.subTest(form=form, encoding=encoding):
                    self.assertEqual(self.taken(text.encode(encoding)), RECORDS)
            with self.subTest(form=form, encoding="big-endian with a mark"):
                self.assertEqual(self.taken(("\ufeff" + text).encode("utf-16-be")), RECORDS)

    def test_utf_16_without_a_mark_must_be_named(self):
        for form, encoding in itertools.product(("lines.jsonl", "table.csv"), ("UTF-16LE", "UTF-16BE", "UTF-32LE")):
            with self.subTest(form=form, encoding=encoding):
                text = (SAMPLES / form).read_text(encoding="utf-8").encode(encoding)
                self.assertRegex(self.refused(text), "line 1: .*--encoding.*UTF-16LE")
                self.assertEqual(self.taken(text, "--encoding", encoding), RECORDS)
        self.assertIn("read as UTF-16LE; see --encoding", self.refused(b"key,value\na,1\n", "--encoding", "UTF-16LE"))

    def test_nul_is_data_only_if_utf_8_is_named(self):
        """Otherwise it may be UTF-16 that was appended, as by PowerShell's >>."""
        text = b"key,value\na,1\n" + "b,2".encode("utf-16-le")
        for content in text, gzip.compress(text):
            self.assertRegex(self.refused(content), "line 3: .*NUL.*--encoding UTF-8")
        self.assertEqual(self.taken(text, "--encoding", "utf8"), {"a": "1", "b\0": "\x002\0"})
        self.assertIn("incomplete", self.warned(b'{"distrikv_undo":1}\n{"key":"a","value":"1"}\n{"k\0\0', {"a": "1"}))

    def test_a_mark_overrides_the_option(self):
        text = "key,value\na,é\n"
        for encoding in "utf-8-sig", "utf-16":
            self.assertEqual(self.taken(text.encode(encoding), "--encoding", "windows-1252"), {"a": "é"})
        self.assertIn("overrides --encoding", self.refused(b"\xef\xbb\xbf" + text.encode("windows-1252"), "--encoding", "windows-1252"))
        self.assertRegex(self.refused(text.encode("utf-16")[:-1]), "truncated.*--encoding")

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
        self.assertEqual(self.taken(consul, "--format", "json", "--ignore-unknown-fields"), {"c": "NQ=="})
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

    def test_keeps_the_last_letter_in_each_encoding(self):
        for encoding, word in (("windows-1258", "Hanoi"), ("windows-1255", "שלום"), ("iso-2022-jp", "東京"), ("utf-32", "Köln")):
            self.assertEqual(self.taken(f"key,value\na,{word}".encode(encoding), "--encoding", encoding), {"a": word})
        self.assertIn("truncated", self.refused("key,value\na,é".encode()[:-1]))

    def test_a_byte_order_mark_of_a_joined_file_is_not_data(self):
        line = '{"key":"%s","value":"é"}'
        for text in (f"\ufeff\ufeff{line % 'a'}\ufeff\n\ufeff{line % 'b'}\n\ufeff", f"[\ufeff{line % 'a'},\ufeff{line % 'b'}]",
                     '\ufeff\n\ufeffkey,value\na,é\n\ufeff\ufeff"b",é\n\ufeff'):
            self.assertEqual(self.taken(text.encode()), {"a": "é", "b": "é"})
        self.assertEqual(self.taken('{"key":"\ufeffa","value":"\ufeff"}'.encode()), {"\ufeffa": "\ufeff"})
        self.assertIn("line 2: a cell contains", self.warned("key,value\na,1\ufeff".encode(), {"a": "1\ufeff"}))
        for row in ("a,1", 'a,"1"'):
            self.assertIn("joined", self.refused(f"key,value\n{row}\ufeffkey,value\n".encode()))

    def test_joined_files_must_have_one_encoding(self):
        forms = ("utf-8", "utf-16-le", "utf-16-be", "utf-32-le", "utf-32-be")
        files = {form: "\ufeffkey,value\r\nяю,я\r\n".encode(form) for form in forms}
        for first, second in itertools.product(forms, repeat=2):
            with self.subTest(first=first, second=second):
                joined = files[first] + files[second] * 2 + files[first]
                if first == second:
                    self.assertEqual(self.taken(joined), {"яю": "я"})
                else:
                    self.assertRegex(self.refused(joined), "line 3: .*--encoding.*separately")
        # In this code page, the mark of UTF-16LE is "яю". The larger sizes end around the reader's first chunk.
        table, option = "key,value\nяю,яп»ї".encode("windows-1251"), ("--encoding", "windows-1251")
        self.assertEqual(self.taken(table, *option), {"яю": "яп»ї"})
        for size, form in itertools.product((20, 65_533, 65_534, 65_536), forms[:2]):
            self.assertRegex(self.refused(table.ljust(size, b"\n") + files[form], *option), "--encoding.*separately")

    def test_tsv_escapes_are_decoded_or_refused(self):
        text = b"key\tvalue\tttl\na\tx\\ny\\t\\\\N\\101\\x42\\0\\\n\\\t\\q\t\\N\n\\.\n"
        self.assertEqual(self.taken(text, "--format", "escaped-tsv"), {"a": "x\ny\t\\NAB\0\n\tq"})
        self.assertIn("line 3: the value is NULL", self.refused(b"key\tvalue\na\t1\nb\t\\N\n", "--format", "escaped-tsv"))
        for cell, advice in ((r"x\ny", "escaped-tsv"), (r"\N", "escaped-tsv"), (r"$'x\ny'", "export")):
            text = f"key\tvalue\na\t{cell}\n".encode()
            self.assertRegex(self.refused(text), f"line 2: .*{advice}.*--format tsv")
            self.assertEqual(self.warned(text, {"a": cell}, "--format", "tsv"), "")
        self.assertRegex(self.refused(b"key,value\na,\\N\n"), "NULL.*--format csv")
        self.assertEqual(self.taken(b"key,value\na,\\N\n", "--format", "csv"), {"a": r"\N"})
        self.assertEqual(self.warned(b'key\tvalue\na\tC:\\Users "x"\n', {"a": r'C:\Users "x"'}), "")
        self.assertEqual(self.warned(b"key,value\na,C:\\new\n", {"a": r"C:\new"}), "")

    def test_nul_before_a_digit_is_refused_with_a_working_way_out(self):
        text = b"key\tvalue\na\t\\\\012\\012\\08\n"
        message = self.refused(text, "--format", "escaped-tsv")
        [command] = re.findall(r"line 2: .* (sed '.*')", message)
        rewritten = subprocess.run(command, shell=True, input=text, capture_output=True, check=True).stdout
        self.assertEqual(self.taken(rewritten, "--format", "escaped-tsv"), {"a": "\\012\x0012\x008"})
        self.assertEqual(self.taken(b"key\tvalue\na\t\\\\012\\08\n", "--format", "escaped-tsv"), {"a": "\\012\x008"})

    def test_a_yen_sign_that_may_be_a_backslash_is_refused(self):
        """The second byte of 表 is that of a backslash too."""
        table = "key\tvalue\na\t表\\n\n".encode("cp932")
        lines = '\n{"key": "a", "value": "表\\n"}\n'.encode("cp932")
        for text, options in (table, ["--format", "escaped-tsv"]), (lines, []):
            self.assertRegex(self.refused(text, *options, "--encoding", "shift_jis"), "¥.*--encoding CP932")
            self.assertEqual(self.taken(text, *options, "--encoding", "CP932"), {"a": "表\n"})
        self.assertIn("--encoding CP932", self.refused(lines.replace(b"\\n", b"\\100"), "--encoding", "shift_jis"))

    def test_a_table_is_refused_only_for_a_sign_that_may_be_ascii(self):
        for cell, (form, separator) in itertools.product(("~ada", "C:\\表"), (([], ","), ([], "\t"), (["--format", "tsv"], "\t"))):
            table = f"key,value\na,表\nb,{cell}\n".replace(",", separator).encode("cp932")
            self.assertRegex(self.refused(table, *form, "--encoding", "SHIFT_JIS"), "line 3: .*--encoding CP932")
            self.assertEqual(self.taken(table, *form, "--encoding", "CP932"), {"a": "表", "b": cell})
        self.assertIn("‾", self.refused(b'key,value\n"~ada",1\n', "--encoding", "SHIFT_JISX0213"))
        self.assertIn("₩", self.refused(b"key,value\na,C:\\\n", "--encoding", "JOHAB"))
        self.assertEqual(self.taken("key,value\n表,ソ￥\n".encode("cp932"), "--encoding", "SHIFT_JIS"), {"表": "ソ￥"})
        self.assertEqual(self.taken(b"key,value\na,\\l\n", "--encoding", "ISO646-DE"), {"a": "Öl"})

    def test_a_repeated_key_is_reported_and_counted_once(self):
        finished = self.distrikv("import", text=b"key,value\na,1\nb,2\na,3\n")
        self.assertEqual((finished.stdout, self.stored()), (b"imported 2 records; 1 more had a repeated key\n", {"a": "3", "b": "2"}))
        self.assertIn(b'line 4: the key "a" is repeated', finished.stderr)
        finished = self.distrikv("import", "--json", text=b"key,value\na,1\n" + b"b,2\n" * 1500 + b"a,3\n")
        self.assertEqual((json.loads(finished.stdout), self.stored()), ({"imported": 2, "repeated": 1500}, {"a": "3", "b": "2"}))

    def test_does_not_quote_a_file_that_has_no_records(self):
        said = self.refused(b"n0de-key-0r-0ther-secret\n")
        self.assertIn("line 1: it is neither JSON nor a table header", said)
        self.assertNotIn("secret", said)

    def test_names_a_format_that_it_cannot_read(self):
        table, zipped, tarred = b"key,value\na,1\n", io.BytesIO(), io.BytesIO()
        with zipfile.ZipFile(zipped, "w") as archive:
            archive.writestr("a.csv", table)
        with tarfile.open(fileobj=tarred, mode="w:gz") as archive:
            archive.addfile(tarfile.TarInfo("a.csv"))
        for text, word in ((zipped.getvalue(), "unzip"), (tarred.getvalue(), "tar archive"), (lzma.compress(table), "xz -dc"),
                           (bz2.compress(table), "bzip2 -dc"), (b"REDIS0011\xfa\x09redis-ver", "distrikv.from_redis"),
                           (b"SQLite format 3\0", "sqlite3")):
            told = self.refused(text)
            self.assertIn(word, told)
            self.assertNotIn("--encoding", told)
        self.assertRegex(self.refused(b"\x89PNG\r\n\x1a\n\0\0"), "not UTF-8 text.*--encoding")
        self.assertEqual(self.taken(b"key,value\na,".ljust(257, b"x") + b"ustar"), {"a": "x" * 245 + "ustar"})

    def test_a_record_is_bounded_in_size_and_depth(self):
        """Each input is its start, then its filler without end."""
        packed = msgpack.packb([b"a", b"1", 1, 1, 0])
        for start, filler, told in ((packed + b"\x95", b"\x91", "record 2: invalid"), (b"\x95\xdd\xff\xff\xff\xff", b"\0", "record 1: invalid"),
                                    (b"\x95\xc6\xff\xff\xff\xff", b"x", "record 1: the record is too large"),
                                    (b'\n{"key":"a","value":"', b"x", "line 2: the record is too large"),
                                    (b'{"a":', b"[", "nested too deeply"), (b'{"a":[', b'{"a":0},', "100,000 fields"),
                                    (b"key,value\n", b"x" * 4096 + b",", "line 2: the row is too large")):
            with self.subTest(told=told):
                self.assertIn(told, self.refused_in_512_mib(start, itertools.repeat(filler * (65536 // len(filler)))))
        self.assertIn("record 2: the input ends", self.refused(packed + packed[:-1]))

    def test_white_space_takes_no_memory(self):
        for start in (b"", b"[", b"key,value"):
            told = self.refused_in_512_mib(start, [b"\n" * 16 * MIB, b"x"])
            self.assertIn(f"line {16 * MIB + 1}", told)
            self.assertNotIn("memory", told)

    def refused_in_512_mib(self, start, pieces):
        command = ["prlimit", f"--data={512 * MIB}", os.path.join(PROGRAMS, "distrikv"), "--node", self.node, "import"]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stderr=subprocess.PIPE, bufsize=0) as importer:
            with contextlib.suppress(BrokenPipeError):
                importer.stdin.writelines(itertools.chain([start], itertools.islice(pieces, 16_384)))
            told = importer.communicate(timeout=60)[1].decode()
        self.assertEqual(importer.returncode, 2, told)
        return told

    def test_takes_the_longest_record_that_export_writes(self):
        self.addCleanup(self.distrikv, "del", "a")
        value = b"\1" * 16 * MIB
        for text in (b'{"key":"a","value":"%s"}' % (b"\\u0001" * len(value)), msgpack.packb([b"a", value, 1, 1, 0]),
                     b'{"key":"a","value_b64":"%s"}' % base64.b64encode(value)):
            self.distrikv("del", "a")
            self.assertEqual(self.distrikv("import", text=text).stdout, b"imported 1 records\n")
            self.assertTrue(msgpack.unpackb(self.distrikv("export", "--format", "msgpack").stdout)[1] == value)

    def test_takes_tables_as_spreadsheets_save_them(self):
        for text in ("key;value\na;1,5\n", "key\tvalue\na\t1,5\n", '"Key","Value"\r\n"a","1,5"\r\n',
                     'value,ttl,key\n"1,5",,a', "key;value\n\na;1,5\n;\n   \n", "key;value;\ra;1,5;\r", "sep=;\nkey ;value \na;1,5\n",
                     "\n\tkey\tvalue\n\ta\t1,5\n"):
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

    def test_drops_a_field_only_on_request(self):
        for text, name, records in ((b'{"key":"a","value":"b","tll":"30s"}' * 2, '"tll"', {"a": "b"}),
                                    (b'{"key":"a","value":"b","version":"1.2","lease":"office"}', '"lease"', {"a": "b"}),
                                    (b'{"key":"a","value":"b","kvs":[]}', '"kvs"', {"a": "b"}),
                                    (b'[{"key":"c","flags":7,"value":"NQ=="}]', '"flags"', {"c": "5"}),
                                    (b'[{"key":"c","flags":0,"value":"NQ==","namespace":"x"}]', '"namespace"', {"c": "5"})):
            self.assertRegex(self.refused(text), f"{name}.*--ignore-unknown-fields")
            self.assertEqual(self.warned(text, records, "--ignore-unknown-fields").count(name), 1)
        self.assertEqual(self.warned(b'{"key":"a","value":"b","version":"1-2"}', {"a": "b"}), "")
        self.assertIn("twice", self.refused(b'{"key":"a","value":"b","value":"c"}'))
        self.assertIn("'op'", self.refused(b'{"op":"delete","key":"a","value":"b"}'))

    def test_guesses_no_format_from_one_field(self):
        for text in (b'{"kvs":[{"key":"name","value":"true"}]}', b'[{"key":"name","value":"true","flags":"x"}]',
                     b'[{"key":"name","value":"x"},{"key":"name","value":"true","flags":0}]'):
            self.assertIn("--format json", self.refused(text))
            self.assertEqual(self.taken(text, "--format", "json", "--ignore-unknown-fields"), {"name": "true"})

    def test_takes_what_get_prints(self):
        self.distrikv("set", "a", "b", "--ttl", "1h").check_returncode()
        printed = self.distrikv("get", "a", "--json").stdout
        self.stored()
        self.assertEqual(self.warned(printed, {"a": "b"}), "")

    def test_an_etcd_export_without_values_empties_no_key(self):
        keys = [f"k{number}" for number in range(2500)]  # more than one batch
        self.distrikv("set", "k0", "kept").check_returncode()
        finished = self.distrikv("import", text=etcd_export(dict.fromkeys(keys, "")))
        self.assertEqual((finished.returncode, self.stored()), (2, {"k0": "kept"}))
        self.assertRegex(finished.stderr.decode(), "--keys-only.*--allow-empty-values")
        self.assertIn("--keys-only", self.refused(etcd_export({"a": "1"}) + etcd_export({"b": ""})))
        self.assertEqual(self.taken(etcd_export({"a": ""}), "--allow-empty-values"), {"a": ""})
        self.assertEqual(self.taken(etcd_export({"lock": ""}).replace(b'"version"', b'"lease": 7, "version"')), {})
        late_value = {**dict.fromkeys(keys, ""), "last": "1"}
        self.assertEqual(self.warned(etcd_export(late_value), late_value), "")

    def test_a_partial_etcd_export_fails(self):
        records = {f"k{number}": "v" for number in range(1500)}
        file = self.folder / "partial.json"
        for fields in ({"more": True}, {"count": 2000}):
            file.write_bytes(etcd_export(records, **fields))
            self.assertRegex(self.refused(b"", file), "--allow-partial; nothing was stored")
            self.assertRegex(self.refused(file.read_bytes(), stored=1000), "--allow-partial; 1000 records were stored")
            self.assertEqual(self.taken(b"", file, "--allow-partial"), records)

    def test_a_lock_of_another_store_becomes_permanent_only_on_request(self):
        etcd = etcd_export({"lock": "5", "a": "5"}).replace(b'"version"', b'"lease": 7, "version"', 1)
        consul = [{"key": "lock", "flags": 0x2ddccbc058a50c18, "value": "NQ=="}, {"key": "a", "flags": 0, "value": "NQ=="}]
        consul_api = [{"Key": key, "Flags": 0, "Value": "NQ==", "ModifyIndex": 5, **fields}
                      for key, fields in (("lock", {"Session": "adf4238a"}), ("a", {}))]
        for text in (etcd, json.dumps(consul).encode(), json.dumps(consul_api).encode()):
            finished = self.distrikv("import", "--json", text=text)
            self.assertEqual((json.loads(finished.stdout), self.stored()), ({"imported": 1, "leased": 1}, {"a": "5"}))
            self.assertRegex(finished.stderr.decode(), "lease: lock.*--include-leased")
            self.assertEqual(self.taken(text, "--include-leased"), {"lock": "5", "a": "5"})

    def test_takes_the_output_of_the_consul_api(self):
        entries = [{"LockIndex": 0, "Key": key, "Flags": 0, "Value": value, "CreateIndex": 5, "ModifyIndex": 5}
                   for key, value in (("a/", None), ("a/b", "NQ=="))]
        self.assertEqual(self.warned(json.dumps(entries).encode(), {"a/": "", "a/b": "5"}), "")

    def test_quotes_between_tabs_swallow_no_rows(self):
        text = b'key\tvalue\na\t"\nb\tx\nc\t"\n'
        self.assertIn("--format tsv", self.refused(text))
        self.assertEqual(self.taken(text, "--format", "tsv"), {"a": '"', "b": "x", "c": '"'})
        self.assertEqual(self.taken(text, "--format", "csv"), {"a": "\nb\tx\nc\t"})
        self.assertRegex(self.refused(b'key\tvalue\na\t"x"\n'), "line 2: .*--format csv.*--format tsv")
        self.assertEqual(self.warned(b'"key"\t"value"\na\t"x"\n', {"a": "x"}), "")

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
                             ("not json\n", "line 1"), ("key,value\na,1\nb\n", "line 3"), ("key,value\ra,1\rb\r", "line 3"),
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

    def test_a_file_with_a_late_mistake_stores_nothing(self):
        table = b"key\tvalue\n" + b"".join(b"k%d\tv\n" % number for number in range(3000))
        file = self.folder / "late"
        for text in (table + b"a\tx\\ny\n", gzip.compress(table)[:-1], msgpack.packb([b"a", b"1", 1, 1, 0]) * 3000 + b"\x95"):
            file.write_bytes(text)
            self.assertIn("nothing was stored", self.refused(b"", file))

    def test_a_redirected_file_is_read_from_its_position(self):
        file = self.folder / "titled.csv"
        file.write_text("title\nkey,value\na,1\n")
        with file.open("rb", buffering=0) as opened:
            opened.readline()
            subprocess.run(self.cluster.command("import"), stdin=opened, capture_output=True, timeout=60, check=True)
        self.assertEqual(self.stored(), {"a": "1"})

    def test_if_missing_changes_no_existing_key(self):
        self.distrikv("set", "old", "newer")
        filler = {f"k{number}": "v" for number in range(1500)}  # more than one batch
        rows = [("old", "older"), ("near", "1"), ("near", "2"), ("far", "1"), *filler.items(), ("far", "2"), ("old", "again")]
        text = "".join(f"{key},{value}\n" for key, value in [("key", "value"), *rows]).encode()
        first = self.distrikv("import", "--if-missing", "--json", text=text)
        self.assertEqual(json.loads(first.stdout), {"imported": 1502, "existing": 1, "repeated": 3, "differing": 4})
        self.assertIn(b"4 skipped records differ", first.stderr)
        self.assertIn(b"the first record of each key", first.stderr)
        second = self.distrikv("import", "--if-missing", text=b"key,value\nold,newer\nfar,1\n")
        self.assertEqual((second.returncode, second.stdout, second.stderr), (0, b"imported 0 records; skipped 2 keys that exist\n", b""))
        self.assertEqual(self.stored(), {"old": "newer", "near": "1", "far": "1", **filler})

    def test_the_wrong_command_for_saved_writes_names_the_right_one(self):
        file = self.folder / "s-copy-1-1.writes"
        file.write_bytes(b"\xff\0\xfe\1" * 20)
        for arguments, advice in ((["import", file], b"export-set-aside"), (["export", "--data", file], b"export-set-aside"),
                                  (["export-set-aside", self.folder], b"export --data")):
            self.assertIn(advice, self.distrikv(*arguments).stderr)

    def test_new_versions_expects_no_records_from_dev_null(self):
        self.assertEqual(self.distrikv("import", "--new-versions", "/dev/null").stderr, b"")
        self.assertIn(b"no records", self.distrikv("import", "--new-versions").stderr)

    def test_a_stdin_that_cannot_be_read_is_no_empty_one(self):
        finished = subprocess.run(["sh", "-c", 'exec "$@" </tmp', "sh", os.path.join(PROGRAMS, "distrikv"), "import",
                                   "--node", self.node],
                                  capture_output=True, timeout=60, check=False)
        self.assertEqual(finished.returncode, 2)
        self.assertIn(b"cannot read the input", finished.stderr)
        self.assertIn("no records", self.warned(b"", {}))


if __name__ == "__main__":
    unittest.main()
