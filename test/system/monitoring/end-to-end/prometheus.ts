// A real Prometheus with the configuration of docs/operations/production.md and the rules of docs/monitoring/alerts.yml.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { root } from '../../../support/checkout.ts'
import { commandsBelow, productionGuide } from '../../../support/docs/pages.ts'
import { spawnForTest } from '../../../support/processes/end-with-test.ts'
import { call } from '../../../support/processes/http-client.ts'
import { freePort, until } from '../../../support/processes/process-cluster.ts'

export type Labels = Readonly<Record<string, string>>

/** Averages and rates cover ten seconds instead of five minutes. */
const rules = readFileSync(join(root, 'docs/monitoring/alerts.yml'), 'utf8')
  .replaceAll('[5m]', '[10s]')
  .replaceAll('[5m:30s]', '[10s:1s]')
  .replaceAll('[1h:15s]', '[5m:2s]')

export class Prometheus {
  readonly #directory: string
  readonly #url: string

  private constructor(directory: string, url: string) {
    this.#directory = directory
    this.#url = url
  }

  /** `directory` contains the keys and certificates of that page. Resolves once every target has been scraped. */
  static async start(t: Test, directory: string, targets: readonly string[]): Promise<Prometheus> {
    const address = `127.0.0.1:${await freePort()}`
    const prometheus = new Prometheus(directory, `http://${address}`)
    writeFileSync(join(directory, 'alerts.yml'), rules)
    prometheus.#configure(targets)
    const flags = ['--config.file=prometheus.yml', `--web.listen-address=${address}`, '--web.enable-lifecycle']
    const child = spawnForTest('prometheus', [...flags, '--storage.tsdb.path=prometheus', '--log.level=error'], {
      cwd: directory,
      stdio: ['ignore', 'ignore', 'inherit'],
    })
    const exited = once(child, 'exit')
    t.teardown(() => (child.kill('SIGKILL'), exited))
    const isScraped = async () => (await prometheus.query('holdfast_ready == 1')).length === targets.length
    await until('Prometheus sees that all nodes are ready', isScraped, 500)
    return prometheus
  }

  /** Returns the labels of the resulting series. */
  async query(expression: string): Promise<readonly Labels[]> {
    const url = `${this.#url}/api/v1/query?query=${encodeURIComponent(expression)}`
    const { status, text } = await call(url, { method: 'GET' })
    assert.equal(status, 200, text)
    return JSON.parse(text).data.result.map(({ metric }: { metric: Labels }) => metric)
  }

  /** From now on, an alert fires after one second, and a pause counts as forgotten after one second. */
  shortenDelays(): Promise<void> {
    writeFileSync(
      join(this.#directory, 'alerts.yml'),
      rules.replaceAll(/for: \w+$/gm, 'for: 1s').replace('> 24 * 3600', '> 1'),
    )
    return this.#reload()
  }

  setTargets(targets: readonly string[]): Promise<void> {
    this.#configure(targets)
    return this.#reload()
  }

  #configure(targets: readonly string[]): void {
    const guide = commandsBelow(productionGuide, '5. Load the alerts into Prometheus')
    const [, documented] = /<<END\n(.*?)^END$/ms.exec(guide) ?? []
    assert.ok(documented !== undefined, 'the guide has a configuration')
    const configuration = documented
      .replace('/etc/holdfast/ca.pem', 'tls/ca.pem')
      .replace('/etc/holdfast/prometheus.key', 'prometheus.key')
      .replace(/scrape_interval: .*/, 'scrape_interval: 2s')
      .replace(/targets: .*/, `targets: ${JSON.stringify(targets)}`)
    writeFileSync(join(this.#directory, 'prometheus.yml'), `global: { evaluation_interval: 1s }\n${configuration}`)
  }

  async #reload(): Promise<void> {
    const { status, text } = await call(`${this.#url}/-/reload`)
    assert.equal(status, 200, text)
  }
}
