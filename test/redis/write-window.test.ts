// The write window on a clock that the test moves. test/sim/redis tests it in a cluster.
import t from 'tap'
import { PortWatch } from '../../src/redis/write-window.ts'

function start() {
  const state = { now: 0, tick: () => {}, deferred: [] as (() => void)[] }
  const clock = {
    now: () => state.now,
    setTimer: (_: number, fire: () => void) => ((state.tick = fire), { cancel: () => {} }),
    defer: (run: () => void) => void state.deferred.push(run),
  }
  const endPoll = () => state.deferred.splice(0).forEach((run) => run())
  return { state, endPoll, watch: new PortWatch(clock, { replica: null }, () => {}) }
}

t.test('H82 replies do not extend the window of a client that has closed its connection', async (t) => {
  const { state, watch } = start()
  const window = watch.accept()
  window.clientClosed()
  for (state.now = 50; state.now < 200; state.now += 50) window.replied()
  t.equal(window.startCommand()(), 0)
})

t.test('H82 connections count as old until a poll finds the backlog empty', async (t) => {
  const { state, endPoll, watch } = start()
  state.now = 1200
  state.tick()
  for (let poll = 0; poll < 3; poll++) {
    t.equal(watch.accept().startCommand()(), -200)
    endPoll()
  }
  endPoll()
  t.equal(watch.accept().startCommand()(), 1000)
})

t.test('H82 input that waited in a paused socket does not count as new', async (t) => {
  const { state, endPoll, watch } = start()
  const window = watch.accept()
  const receiveAt = (now: number, wasPaused: boolean) => {
    state.now = now - 10
    state.tick()
    endPoll()
    state.now = now
    if (wasPaused) window.resumedReading()
    window.received(true)
    return window.startCommand()()
  }
  t.same([receiveAt(1200, true), receiveAt(1300, false)], [-200, 990])
})
