// Invokes the handler of the serverless recipe for each line of input, and prints the status or the error code.
import { createInterface } from 'node:readline'
import { handler } from './handler.js'

createInterface(process.stdin).on('line', (order) => {
  handler({ order }).then(
    ({ statusCode }) => console.log(statusCode),
    (error) => console.log(error.code),
  )
})
