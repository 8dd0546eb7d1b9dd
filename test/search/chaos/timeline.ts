// Records the events of a round for the report, and collects violations.
import { instant } from './clients/instant.ts'

/** An interval on the timeline, in milliseconds since the round began. */
export interface Span {
  /** A member, an injector of faults, or `leader`. */
  readonly lane: string
  readonly what: string
  /** Which member was affected and how; may be empty. */
  detail: string
  readonly from: number
  /** The end time; Infinity while the span is open. */
  until: number
}

export class Timeline {
  readonly beganAt = instant()
  readonly spans: Span[] = []
  readonly violations: string[] = []
  /** Rejects with the first violation, so that waits can end early. */
  readonly broken: Promise<never>
  #break: (reason: Error) => void = () => {}

  constructor() {
    this.broken = new Promise((_, reject) => (this.#break = reject))
    this.broken.catch(() => {})
  }

  get now(): number {
    return instant() - this.beganAt
  }

  begin(lane: string, what: string): Span {
    const span: Span = { lane, what, detail: '', from: this.now, until: Infinity }
    this.spans.push(span)
    return span
  }

  end(span: Span): void {
    span.until = Math.min(span.until, this.now)
  }

  breach(text: string): void {
    this.violations.push(text)
    this.#break(new Error(text))
  }
}
