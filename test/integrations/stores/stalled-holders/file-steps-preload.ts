// Preloaded into `holdfast file`. It tells the parent about each file operation, and waits for its reply.
import { once } from 'node:events'
import { interceptFileOperations } from '../../../modules/guard/file-steps.ts'

interceptFileOperations(async (operation) => {
  process.send?.(operation)
  await once(process, 'message')
})
