// Tests when the CLI ends by a signal, which is the only case in which it may abandon unread messages.
import t from 'tap'
import { SignalHandler, signalCode, signalToRaise } from '../../../src/cli/supervise/signals.ts'

t.test('a caught signal ends the process only if the exit code stands for it', async (t) => {
  using signals = new SignalHandler()
  signals.end('SIGHUP')
  signals.end('SIGQUIT')
  t.equal(signalToRaise(signalCode('SIGHUP')), 'SIGHUP')
  t.equal(signalToRaise(0), null, 'the command has handled the signal')
  t.equal(signalToRaise(signalCode('SIGTERM')), null, 'only the command got the signal')
  t.equal(signalToRaise(signalCode('SIGQUIT')), null, 'SIGQUIT would dump core')
})
