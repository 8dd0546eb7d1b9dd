// Recognizes the failures that a gateway's configuration causes, and says what to check. A gateway's response is never
// quoted, because it may repeat a secret header.
import { isRecord } from '../types/shapes.ts'

export interface Target {
  readonly prefix: string
  /** The path after the prefix. */
  readonly path: string
}

const leadIn = '; a proxy or gateway '

export const certificateAdvice =
  `${leadIn}may require a valid client certificate: ` +
  'check HOLDFAST_CLIENT_CERT_FILE, which is ignored unless HOLDFAST_PRESENT_CLIENT_CERT is true'

/** Whether the peer has sent one of the TLS alerts with which servers reject a missing or invalid client certificate. */
export function isCertificateAlert({ message }: Error): boolean {
  return /alert (?:[a-z ]*certificate|unknown ca|handshake failure)/.test(message)
}

/** The text to append to the description of a response that is not from a node. It may be empty. */
export function adviceOnForeignResponse(status: number, content: string, target: Target): string {
  if (status >= 400 && status < 500 && /(?:SSL|TLS|client) certificate/i.test(content)) return certificateAdvice
  if (status === 400) return adviceOnPath({ prefix: '', path: target.path })
  return status === 404 ? adviceOnPath(target) : ''
}

/** Extends the detail of a node that does not know a path, which may not be the path that the client has sent. */
export function withAdviceOnPath(body: unknown, target: Target): unknown {
  if (!isRecord(body)) return body
  const detail = String(body['detail'])
  return detail.startsWith('this path does not exist') ? { ...body, detail: detail + adviceOnPath(target) } : body
}

/** The advice at the end of a message, for a caller that replaces the rest. It may be empty. */
export function adviceIn(message: string): string {
  return message.includes(leadIn) ? message.slice(message.indexOf(leadIn)) : ''
}

function adviceOnPath({ prefix, path }: Target): string {
  const duties = [
    ...(prefix === '' ? [] : [`serve and strip the path prefix ${prefix}`]),
    ...(/^[^?]*%2F/.test(path) ? ['pass on the %2F in a name without decoding it'] : []),
  ]
  return duties.length === 0 ? '' : `${leadIn}must ${duties.join(', and ')}`
}
