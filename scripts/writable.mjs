// Detects the parts of a checkout that are read-only or belong to another user.
import { accessSync, constants } from 'node:fs'

/** @param {string} path */
export function isWritable(path) {
  try {
    accessSync(path, constants.W_OK)
    return true
  } catch {
    return false
  }
}
