// The id of an event: its cluster, its entry, and its number there. It names the cluster because one that is restored
// from a backup counts its entries anew.
import type { Cursor } from '../../node/events/page.ts'
import { InvalidRequest } from '../problem.ts'

export function eventId(cluster: string, { index, number }: Cursor): string {
  return `${cluster}.${index}.${number}`
}

/** Throws InvalidRequest, which names `field`. */
export function cursorIn(id: string, { cluster, field }: { cluster: string; field: string }): Cursor {
  const [, named, index, number] = /^([\w-]{1,128})\.([1-9]\d{0,14})\.(0|[1-9]\d{0,14})$/.exec(id) ?? []
  if (named === undefined) throw new InvalidRequest(field, 'is not the id of an event')
  if (named !== cluster)
    throw new InvalidRequest(field, 'is from another cluster, or from before a restore: begin again without it')
  return { index: Number(index), number: Number(number) }
}
