// Runs the pytest example of the Python guide, and further tests that use the fixtures of `holdfast.testing`.
import t from 'tap'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { temporaryDirectory } from '../support/temporary-directory.ts'
import { compiled, root } from '../support/compiled.ts'
import { startPython } from './python.ts'

t.setTimeout(300_000)

const guide = readFileSync(join(root, 'docs/guides/python.md'), 'utf8')
const [, example = ''] = /^## Test with pytest$.*?^```python\n(.*?)^```$/ms.exec(guide) ?? []
const tests = `${example}
import asyncio

def test_asyncio(holdfast_url, lose_lock):
    async def main():
        async with holdfast.AsyncClient(holdfast_url) as client, client.lock("invoices", wait=0):
            lose_lock("invoices")
            await asyncio.Future()
    with pytest.raises(holdfast.LockLost, match="the test broke it"): asyncio.run(main())

def test_wrong_name(lose_lock):
    with pytest.raises(pytest.fail.Exception, match="does not hold lock 'typo'"): lose_lock("typo")
`

for (const [title, command, expected] of [
  ['start a node and lose locks', `exec "${process.execPath}" "${compiled('src/cli/main.js')}" "$@"`, /^3 passed in/m],
  ['report a node that does not start', 'echo no space', /holdfast dev did not start:\nno space/],
  ['report a missing command', null, /the holdfast command is not in PATH/],
] as const)
  t.test(`the fixtures ${title}`, async (t) => {
    const directory = temporaryDirectory(t)
    if (command !== null) writeFileSync(join(directory, 'holdfast'), `#!/bin/sh\n${command}\n`, { mode: 0o755 })
    writeFileSync(join(directory, 'test_locks.py'), tests)
    const source = `import pytest\nos.chdir("${directory}")\npytest.main(["-q", "--tb=short", "--basetemp=temporary"])`
    t.match((await startPython(t, source, { env: { PATH: directory } }).rest()).join('\n'), expected)
  })
