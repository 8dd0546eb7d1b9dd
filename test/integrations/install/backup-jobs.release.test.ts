// Runs the commands with which the documented backup jobs delete old backups, on a machine whose clock has jumped.
import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import t from 'tap'
import { commandsBelow } from '../../support/docs/pages.ts'
import { ProcessCluster } from '../../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { existing, objectsOf, run, template } from './chart.ts'

t.test("the chart's job keeps the new backup, although others have a later date", async (t) => {
  const cluster = await ProcessCluster.start(t, 1)
  const { url } = await cluster.leader()
  const values = 'backup.enabled=true,backup.claim=backups,backup.keySecret=key,backup.keep=2'
  const job = (await objectsOf(`${template} ${existing} --set ${values}`))['CronJob/holdfast-backup']
  const { command } = job.spec.jobTemplate.spec.template.spec.containers[0]
  const script: string = command.find((word: string) => word.startsWith('holdfast backup'))
  const directory = temporaryDirectory(t)
  await run(`touch '${directory}'/holdfast-{2001,2002,2998,2999}0101T000000Z.backup
    holdfast() { '${process.execPath}' build/src/cli/main.js "$@" --endpoints ${url}; }
    ${script.replaceAll('/backups', directory)}`)
  t.match(readdirSync(directory).sort(), [/-2002/, /-2\d{7}T\d{6}Z/, /-2998/, /-2999/])
})

t.test('the systemd unit keeps the newest backup, although all are older than two days', async (t) => {
  const commands = commandsBelow('docs/operations/production.md', '6. Schedule backups')
  const [cleanup = assert.fail()] = /(?<=^ExecStart=).*-delete.*/m.exec(commands) ?? []
  const directory = temporaryDirectory(t)
  await run(`cd '${directory}'; touch -d '3 days ago' newest.backup; touch -d '4 days ago' older.backup
    ${cleanup.replace('/var/lib/holdfast/backups', directory)}`)
  t.same(readdirSync(directory), ['newest.backup'])
})
