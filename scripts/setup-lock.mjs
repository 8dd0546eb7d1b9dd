// Lets one build at a time run in a checkout.
//
// Each contender listens on a Unix socket with a unique name, and then holds the lock if no other socket of this checkout
// accepts a connection. Of two contenders, the later one always finds the earlier one. The kernel closes the socket of a
// killed build, so the lock does not depend on process IDs, which are reused and differ between containers.
import { createHash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, readdirSync, unlinkSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'

const directory = resolve(tmpdir())
/** Contenders that have found each other pause for a random part of this time, so that one of them is first. */
const backoffMaxMs = 200
const quietWaitMs = 2000

/**
 * Acquires the lock of the current directory until this process exits. Only warns if the system does not allow that, as
 * in a sandbox that forbids Unix sockets.
 */
export async function acquireSetupLock() {
  const notice = setTimeout(() => console.error('waiting for another build in this directory to finish'), quietWaitMs)
  try {
    await contend()
  } catch (error) {
    if (error.syscall === undefined) throw error
    console.error(
      `building without a lock, so do not start another build in this directory meanwhile: ${error.message}`,
    )
    console.error(`The lock is a Unix socket in ${directory}. To use another directory, set TMPDIR.`)
  } finally {
    clearTimeout(notice)
  }
}

async function contend() {
  const checkout = createHash('sha256').update(process.cwd()).digest('hex').slice(0, 16)
  const prefix = `holdfast-setup-${checkout}-`
  for (;;) {
    const name = prefix + randomBytes(8).toString('hex')
    const withdraw = await listen(name)
    const rivals = await findRivals(prefix, name).catch((error) => {
      withdraw()
      throw error
    })
    // A rival deletes the socket if it probes it just before it listens.
    if (rivals.length === 0 && existsSync(join(directory, name))) {
      process.on('exit', () => remove(name))
      return
    }
    withdraw()
    await Promise.all(rivals.map(({ gone }) => gone))
    await sleep(Math.random() * backoffMaxMs)
  }
}

/**
 * @param {string} name
 * @returns {Promise<() => void>} A function that closes the socket, and wakes the contenders that wait for it.
 */
async function listen(name) {
  const waiters = []
  const server = createServer((waiter) => waiters.push(waiter.unref())).unref()
  inDirectory(() => server.listen({ path: name, writableAll: true }))
  await once(server, 'listening')
  return () => {
    remove(name)
    server.close()
    for (const waiter of waiters) waiter.destroy()
  }
}

/**
 * @param {string} prefix The start of the names of this checkout's sockets.
 * @param {string} ownName
 */
async function findRivals(prefix, ownName) {
  const others = readdirSync(directory).filter((name) => name.startsWith(prefix) && name !== ownName)
  const rivals = await Promise.all(others.map(findRival))
  return rivals.filter((rival) => rival !== null)
}

/**
 * Connects to the socket of another contender. If nothing listens there, deletes it and resolves to null.
 * @param {string} name
 * @returns {Promise<{ gone: Promise<unknown> } | null>} `gone` resolves when the contender has exited or withdrawn.
 */
async function findRival(name) {
  const socket = inDirectory(() => connect({ path: name }))
  const gone = new Promise((resolve) => socket.once('close', resolve))
  // The exit of a contender can reset the connection.
  socket.on('error', () => {}).resume()
  try {
    await once(socket, 'connect')
  } catch (error) {
    // The contender's backlog is full, or it is just closing its socket. The next round probes it again.
    if (['EAGAIN', 'ECONNRESET'].includes(error.code)) return { gone }
    if (!['ECONNREFUSED', 'ENOENT', 'EACCES'].includes(error.code)) throw error
    remove(name)
    return null
  }
  return { gone }
}

/** @param {string} name */
function remove(name) {
  try {
    unlinkSync(join(directory, name))
  } catch {
    // The socket is gone, or belongs to another user. Without a listener, it delays no build.
  }
}

/**
 * The path of a socket is limited to about 100 bytes, so sockets are named relative to their directory.
 * @template Result
 * @param {() => Result} action
 */
function inDirectory(action) {
  const before = process.cwd()
  process.chdir(directory)
  try {
    return action()
  } finally {
    process.chdir(before)
  }
}
