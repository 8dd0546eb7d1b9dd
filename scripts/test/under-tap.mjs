// Preloaded by `npx tap` (.taprc). Tap's runner adds its module loaders to every process that a test starts, which
// crashes the TypeScript compiler and slows down nodes. This keeps them in the test process.
import processOnSpawn from 'process-on-spawn'
import './exact-patterns.mjs'

processOnSpawn.removeAllListeners()
delete process.env.NODE_OPTIONS
