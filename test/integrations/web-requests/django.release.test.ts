// Runs the guide's Django view under gunicorn, in a project with ATOMIC_REQUESTS, and the forms of it that fail.
import t from 'tap'
import type { Test } from 'tap'
import { freePort } from '../../support/processes/process-cluster.ts'
import { Bank } from './bank.ts'
import { edited, printed, printedMatch, startProgram, writeProject } from './program.ts'
import type { Edits, Program } from './program.ts'
import { python, pythonEnvironment } from './python.ts'
import { checkHandler, correctOutcome, depositConcurrently, depositPath, timeout } from './scenarios.ts'

t.setTimeout(3 * timeout)
const bank = await Bank.start(t)

const database = new URL(bank.databaseUrl)
const project = {
  'mysite/settings.py': `
SECRET_KEY = "test"
ALLOWED_HOSTS = ["127.0.0.1"]
INSTALLED_APPS = ["bank"]
ROOT_URLCONF = "mysite.urls"
DATABASES = {
    "default": {
        "ENGINE": "django.db.backends.postgresql",
        "HOST": "${database.hostname}",
        "PORT": ${database.port},
        "USER": "${database.username}",
        "NAME": "${database.pathname.slice(1)}",
        "ATOMIC_REQUESTS": True,
    }
}`,
  'mysite/urls.py': `
from bank import views
from django.urls import path

urlpatterns = [${printedMatch(/with (path\(.*\)) in urls\.py/)}]`,
  'mysite/wsgi.py': `
from django.core.wsgi import get_wsgi_application

application = get_wsgi_application()`,
  'bank/__init__.py': '',
  'bank/models.py': printed('Django', 'python'),
}

async function start(t: Test, edits: Edits = []): Promise<Program> {
  const port = await freePort()
  const views = printedMatch(/^(# bank\/views\.py.*?)^```$/ms)
  const cwd = writeProject(t, { ...project, 'bank/views.py': edited(views, edits) })
  const command = [python, '-m', ...printedMatch(/`(gunicorn .*?)`/).split(' '), '--bind', `127.0.0.1:${port}`]
  const env = {
    ...pythonEnvironment,
    HOLDFAST_ENDPOINTS: bank.endpoint,
    DJANGO_SETTINGS_MODULE: 'mysite.settings',
    HOME: cwd,
  }
  return startProgram(t, { command, port, cwd, env })
}

const atomicRequest: Edits = [['@transaction.non_atomic_requests\n', '']]

await t.test('the printed view', { timeout }, async (t) => checkHandler(t, bank, await start(t)))

await t.test(
  'without its decorator, the view fails instead of committing after the release',
  { timeout },
  async (t) => {
    const program = await start(t, atomicRequest)
    const account = await bank.openAccount()
    t.equal((await program.post(depositPath(account))).status, 500)
    t.same(await bank.totals(account), { balance: 0, writes: 0 })
    t.notOk(await bank.isHeld(account))
  },
)

await t.test('a lock inside ATOMIC_REQUESTS loses updates', { timeout }, async (t) => {
  const program = await start(t, [...atomicRequest, ['durable=True', ''], ['guard_transaction(connection, lock)', '']])
  const outcome = await depositConcurrently(bank, program)
  t.same(outcome, { ...correctOutcome, holdsLockDuringCommit: false, losesUpdates: true })
})
