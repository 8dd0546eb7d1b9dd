// Up to release 1.3.0, a node could mask `mode` and `endedBy`, and sent the real values in `actualMode` and
// `actualEndedBy`. The current build has only the first two fields, with the real values.

const realFields = { actualMode: 'mode', actualEndedBy: 'endedBy' }

/** Returns a copy of a response as the current build would send it. */
export function unmask<Response>(response: Response): Response {
  return JSON.parse(JSON.stringify(response), (_key, value) => {
    for (const [actual, field] of Object.entries(realFields)) {
      if (value?.[actual] === undefined) continue
      value[field] = value[actual]
      delete value[actual]
    }
    return value
  })
}
