/** The commands that a node sends to the leader in one turn, in one or more frames. Rejections refer to `batch`. */
export interface CommandBatch {
  readonly batch: number
  readonly commands: readonly Uint8Array[]
}

/** Approximate limit on the command bytes in one frame. */
const partBytesMax = 256 * 1024

/** Splits a batch into parts that each fit into one frame. */
export function splitBatch({ batch, commands }: CommandBatch): readonly CommandBatch[] {
  const parts: CommandBatch[] = []
  for (let start = 0; start < commands.length;) {
    let [end, bytes] = [start, 0]
    while (end < commands.length && (end === start || bytes < partBytesMax)) bytes += commands[end++]?.length ?? 0
    parts.push({ batch, commands: commands.slice(start, end) })
    start = end
  }
  return parts
}
