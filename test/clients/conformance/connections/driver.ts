// Runs the client behind an adapter through the table of connection cases.
import { randomUUID } from 'node:crypto'
import type { Test } from 'tap'
import type { Testbed } from '../cell.ts'
import { connectionCases } from './cases.ts'
import type { Case, TrustStore } from './cases.ts'
import { createCertificates } from './certificates.ts'
import { shortTimeoutCases } from './reconnection-cases.ts'
import { Scene } from './scene.ts'
import type { Stage } from './scene.ts'

/** Cases mostly wait for a renewal, but each starts a process. */
const concurrency = 8

/** The cases that CI runs. None of them waits for a timeout, or for more than one renewal. */
export const shortSelection =
  /rotation of all files|mark and CRLF|UTF-16 in HOLDFAST_KEY_FILE|commented out|last line of the first|certificate lacks a line|without the opt-in|grant under a changed name|node's 400 that crosses/

export interface ConnectionSubject {
  readonly name: string
  readonly command: readonly string[]
  /** Chooses the cases by their titles. The default is all. */
  readonly select?: RegExp
  /** The runtime's sources of default trust, by name. The default is SSL_CERT_FILE. */
  readonly trustStores?: Readonly<Record<string, TrustStore>>
  /** Whether concurrent calls share a client. The default is true. */
  readonly sharesClient?: boolean
}

const systemStore: Readonly<Record<string, TrustStore>> = { SSL_CERT_FILE: (caFile) => ({ SSL_CERT_FILE: caFile }) }

/** Makes one assertion for each case. */
export async function runConnectionCases(t: Test, testbed: Testbed, subject: ConnectionSubject): Promise<void> {
  const { name, command, select = /./, trustStores = systemStore } = subject
  const certificates = await createCertificates(t)
  const selected = Object.entries(connectionCases(trustStores, subject)).filter(([title]) => select.test(title))
  t.ok(selected.length > 0, 'at least one case is selected')
  const work = async (pending: [string, Case][]): Promise<void> => {
    for (let next = pending.shift(); next !== undefined; next = pending.shift()) {
      const [title, play] = next
      // Errors quote the lock's name, so a title in it could match the expected message.
      const failure = await run(play, { t, testbed, certificates, command, lock: `cells/${randomUUID()}` })
      const reason = failure === null ? '' : `: ${failure.replaceAll(/\s+/g, ' ').slice(0, 400)}`
      t.equal(failure, null, `${name} ${title}${reason}`)
    }
  }
  await work(selected.filter(([title]) => title in shortTimeoutCases))
  const others = selected.filter(([title]) => !(title in shortTimeoutCases))
  await Promise.all(Array.from({ length: concurrency }, () => work(others)))
}

/** Resolves with the reason why the case failed, or with null. */
async function run(play: Case, stage: Stage): Promise<string | null> {
  using scene = await Scene.open(stage)
  try {
    await play(scene, stage.certificates)
    scene.assertNoSecretLeaked()
    return null
  } catch (error) {
    return [String(error), ...new Set(scene.gateway.rejections), scene.log].join('\n')
  }
}
