// Measures the outage when the leader's host drops off the network. Unlike a killed process, a lost host does not close
// its connections. The hosts are network namespaces, so the trials run in a sandbox (host-loss-trials.ts).
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { runInSandbox, whyNoNamespaces } from '../test/search/chaos/sandbox.ts'
import { installPackages } from './peers/packages.ts'
import type { Collector } from './report.ts'
import type { Settings } from './settings.ts'

const failure = 'Host disconnected'
const trialSeconds = 20

/** Installs what the trials need, or throws. Call it before any measurement, so that a failure wastes none. */
export function prepareHostLoss({ isWanted }: Settings): void {
  if (isWanted(failure)) prepareSandbox()
}

export function prepareSandbox(): void {
  if (whyNoNamespaces() === null) return
  installPackages(['iproute2', 'nftables'])
  const why = whyNoNamespaces()
  if (why !== null) throw new Error(`this benchmark needs network namespaces, ip and nft: ${why}`)
}

export async function measureHostLoss({ trials, isWanted }: Settings, collector: Collector): Promise<void> {
  if (!isWanted(failure)) return
  const directory = mkdtempSync(join(tmpdir(), 'holdfast-bench-'))
  process.once('exit', () => rmSync(directory, { recursive: true, force: true, maxRetries: 5 }))
  await collector.sample(failure, trials * trialSeconds, async () => {
    const attempt = mkdtempSync(join(directory, 'attempt-'))
    const program = [fileURLToPath(new URL('host-loss-trials.ts', import.meta.url)), attempt, String(trials)]
    const signal = AbortSignal.timeout((trials + 2) * trialSeconds * 1000)
    const code = await runInSandbox(program, { hasNamespaces: true, signal })
    if (code !== 0) throw new Error(`the trials ended with ${code}`)
    for (const line of readFileSync(join(attempt, 'outages'), 'utf8').trim().split('\n').sort()) {
      const [who, outageMs] = line.split('\t')
      collector.add(`${failure}, ${who}`, { 'to the next grant': [Number(outageMs), 'ms'] })
    }
    return {}
  })
}
