// The machine's monotonic clock in milliseconds. All processes share it, so their records can be compared.

export function instant(): number {
  return Number(process.hrtime.bigint()) / 1e6
}
