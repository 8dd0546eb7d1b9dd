// The write window on a clock that the test moves. test/search/sim/redis tests it in a cluster.
import t from 'tap'
import { asIndex } from '../../../src/base/ids.ts'
import type { ServedReplica } from '../../../src/node/node-interface.ts'
import { PortWatch } from '../../../src/redis/port-watch.ts'
import { WriteWindow } from '../../../src/redis/write-window.ts'

function start(replica: ServedReplica | null = null) {
  const state = { now: 0, tick: () => {}, deferred: [] as (() => void)[] }
  const clock = {
    now: () => state.now,
    setTimer: (_: number, fire: () => void) => ((state.tick = fire), { cancel: () => {} }),
    defer: (run: () => void) => void state.deferred.push(run),
  }
  const endPoll = () => state.deferred.splice(0).forEach((run) => run())
  const watch = new PortWatch(clock, { replica }, () => {})
  /** Takes a mark, and publishes it. */
  const poll = () => [state.tick, endPoll, endPoll, endPoll].forEach((step) => step())
  return { state, endPoll, poll, accept: () => new WriteWindow(watch, watch.accept()) }
}

/** The time left for a command that is read now. */
const timeLeftMs = (window: WriteWindow) => window.startCommand(window.received(true)).timeLeftMs()

t.test('H82 replies do not extend the window of a client that has closed its connection', async (t) => {
  const { state, accept } = start()
  const window = accept()
  const arrival = window.received(true)
  window.clientClosed()
  for (state.now = 50; state.now < 200; state.now += 50) window.replied()
  t.equal(window.startCommand(arrival).timeLeftMs(), 0)
})

t.test('H82 connections count as old until a poll finds the backlog empty', async (t) => {
  const { state, endPoll, poll, accept } = start()
  state.now = 1200
  state.tick()
  for (let count = 0; count < 6; count++) {
    state.now++
    t.equal(timeLeftMs(accept()), 1000 - state.now)
    endPoll()
  }
  poll()
  state.now++
  t.equal(timeLeftMs(accept()), 999)
})

t.test('connections do not count as ever older while the backlog is never empty', async (t) => {
  const { state, endPoll, accept } = start()
  state.tick()
  for (; state.now < 2000; state.now += 0.5) {
    accept()
    endPoll()
  }
  t.ok(timeLeftMs(accept()) > 0)
})

t.test('H82 input that waited in a paused socket does not count as new', async (t) => {
  const { state, poll, accept } = start()
  const window = accept()
  const receiveAt = (now: number, wasPaused: boolean) => {
    state.now = now - 10
    poll()
    state.now = now
    if (wasPaused) window.resumedReading()
    return timeLeftMs(window)
  }
  t.same([receiveAt(1200, true), receiveAt(1300, false)], [-200, 990])
})

t.test('H86 the reply to a late write waits until a new connection could release its key', async (t) => {
  const replica = { appliedIndex: 1, redis: { cutoffs: { count: 0 } } }
  const { state, endPoll, accept } = start(replica as unknown as ServedReplica)
  const command = (window: WriteWindow) => window.startCommand(window.received(true))
  const late = command(accept())
  const write = { index: asIndex(2), revision: 0 }
  state.now = 1200
  replica.appliedIndex = 2
  const covered: boolean[] = []
  late.wrote([write], () => (state.now++, covered.push(command(accept()).covers(write))))
  for (let count = 0; count < 20; count++) {
    if (count < 10) accept()
    endPoll()
  }
  t.same(covered, [true])
})

t.test('a busy connection can write again once its client sends input after a late reply', async (t) => {
  const { state, poll, accept } = start()
  const window = accept()
  const commandAt = (now: number) => {
    state.now = now
    poll()
    return window.startCommand(window.received(false))
  }
  const before = commandAt(1100)
  state.now = 1200
  window.replied()
  t.equal(commandAt(1210).timeLeftMs(), 990)
  t.ok(before.timeLeftMs() <= 0, 'a command from the silence stays late')
})
