// The headers by which the helpers of cluster.sh say who they are, if the cluster is secure.
import { readFileSync } from 'node:fs'

const file = process.env.HOLDFAST_KEY_FILE

export const headers = file ? { authorization: `Bearer ${readFileSync(file, 'utf8').trim()}` } : {}
