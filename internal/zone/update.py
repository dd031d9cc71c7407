#!/usr/bin/env python3
"""Takes the newest release of the IANA time zone database, as the package tzdata of Python has it, into zoneinfo.zip.

update.py        the newest feature level was not released yet: its data are replaced
update.py LEVEL  LEVEL was released, and the next one gets the new data: LEVEL keeps its own in level-LEVEL.zip, which zone.go has to name
"""
import os, re, subprocess, sys, tempfile, zipfile

here = os.path.dirname(os.path.abspath(__file__))


def read(archive):
    with zipfile.ZipFile(archive) as z:
        return {n: z.read(n) for n in z.namelist() if not n.endswith('/')}


def write(name, files):
    with zipfile.ZipFile(os.path.join(here, name), 'w') as z:
        for n in sorted(files):  # the same files give the same archive
            z.writestr(zipfile.ZipInfo(n), files[n], zipfile.ZIP_DEFLATED, 9)


with tempfile.TemporaryDirectory() as d:
    subprocess.run([sys.executable, '-m', 'pip', 'download', '--quiet', '--no-deps', '--dest', d, 'tzdata'], check=True)
    package = read(os.path.join(d, os.listdir(d)[0]))
new = {n: package['tzdata/zoneinfo/' + n] for n in package['tzdata/zones'].decode().split()}
old = read(os.path.join(here, 'zoneinfo.zip'))
if len(sys.argv) > 1:  # b'': a name that there was not
    write(f'level-{sys.argv[1]}.zip', {n: old.get(n, b'') for n in old.keys() | new.keys() if old.get(n) != new.get(n)})
write('zoneinfo.zip', new)
release = package['tzdata/zoneinfo/tzdata.zi'].decode().split('\n')[0].split()[-1]
for name, pattern in ('zone.go', '(?<=const Release = ")[^"]*'), ('../../docs/sql.md', r'(?<=\(IANA )[^)]*'):
    with open(os.path.join(here, name), 'r+') as f:
        text = re.sub(pattern, release, f.read())
        f.seek(0), f.truncate(), f.write(text)
print(release)
