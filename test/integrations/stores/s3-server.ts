// Starts conda-forge's SeaweedFS for one test, as an S3 server with one bucket.
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { freePortRange } from '../../support/processes/process-cluster.ts'
import { ServerProcess } from '../../support/processes/server-process.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { loadDriver, serverProgram } from './drivers.ts'

export interface S3Object {
  readonly Bucket: string
  readonly Key: string
}

export interface S3Upload extends S3Object {
  readonly Body: string
  readonly Metadata?: Record<string, string>
  readonly IfMatch?: string
  readonly IfNoneMatch?: '*'
}

export interface S3Download {
  readonly Body: { transformToString(): Promise<string> }
  readonly ETag: string
  readonly Metadata: Record<string, string>
}

export interface S3Objects {
  getObject(object: S3Object): Promise<S3Download>
  putObject(upload: S3Upload): Promise<unknown>
  deleteObject(object: S3Object): Promise<unknown>
}

interface S3Client extends S3Objects {
  createBucket(request: { Bucket: string }): Promise<unknown>
  destroy(): void
}

export const bucket = 'shop'

const credentials = { accessKeyId: 'test-key', secretAccessKey: 'test-secret' }

export async function startS3(t: Test): Promise<{ s3: S3Objects; port: number }> {
  const folder = temporaryDirectory(t)
  const identities = join(folder, 'identities.json')
  const keys = { accessKey: credentials.accessKeyId, secretKey: credentials.secretAccessKey }
  const identity = { name: 'app', credentials: [keys], actions: ['Admin', 'Read', 'Write'] }
  writeFileSync(identities, JSON.stringify({ identities: [identity] }))
  const parts = ['s3', 'master', 'volume', 'filer']
  const portFlags = parts.flatMap((part) => [`-${part}.port`, `-${part}.port.grpc`])
  const s3Port = (await freePortRange(portFlags.length)) + 1

  const s3 = connectS3(t, s3Port)
  const server = new ServerProcess(t, {
    name: 'seaweedfs',
    program: serverProgram('seaweedfs', 'weed'),
    args: [
      ...[`-logdir=${folder}`, 'server', `-dir=${folder}`, '-ip=127.0.0.1', '-master.telemetry=false'],
      ...['-master.volumeSizeLimitMB=64', '-volume.max=30'],
      ...['-s3', `-s3.config=${identities}`, '-s3.port.iceberg=0'],
      ...['s3', 'filer'].map((part) => `-${part}.localSocket=${join(folder, `${part}.socket`)}`),
      ...portFlags.map((flag, index) => `${flag}=${s3Port + index}`),
    ],
    folder,
    stopSignal: 'SIGTERM',
    isReady: () =>
      s3.createBucket({ Bucket: bucket }).then(
        () => true,
        () => false,
      ),
  })
  // A graceful shutdown takes many seconds. The server always puts the sockets of its gRPC ports into /tmp.
  t.teardown(async () => {
    await server.kill()
    for (const [index, part] of parts.entries()) {
      rmSync(`/tmp/seaweedfs-${part}-grpc-${s3Port + 2 * index + 1}.sock`, { force: true })
    }
  })
  await server.start()
  // The first upload waits until the server has allocated volumes.
  await s3.putObject({ Bucket: bucket, Key: 'first', Body: 'first' })
  return { s3, port: s3Port }
}

/**
 * Connects with the current SDK, or with an older version. With these explicit settings, the SDK never looks for
 * credentials, a region or a metadata service.
 */
export function connectS3(t: Test, port: number, version?: '3.699' | '3.700'): S3Client {
  const sdk = version ? loadDriver('older-s3', `client-s3-${version}`) : loadDriver('node', '@aws-sdk/client-s3')
  const { S3 } = sdk as { S3: new (options: object) => S3Client }
  const s3 = new S3({
    credentials,
    endpoint: `http://127.0.0.1:${port}`,
    region: 'us-east-1',
    defaultsMode: 'standard',
    forcePathStyle: true,
  })
  t.teardown(() => s3.destroy())
  return s3
}

/** Returns a client that awaits `pause` before it sends each upload. */
export function pausingUploads(s3: S3Objects, pause?: () => Promise<void>): S3Objects {
  return {
    getObject: (object) => s3.getObject(object),
    deleteObject: (object) => s3.deleteObject(object),
    putObject: async (upload) => {
      await pause?.()
      return s3.putObject(upload)
    },
  }
}
