// Builds the images that the machines import, without a base image or a registry. Holdfast's has the program and the
// settings of the Dockerfile, on top of this machine's Node.js and a few of its commands.
import { createHash } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { ownRelease } from '../../../../src/base/version.ts'
import { root } from '../../../support/checkout.ts'
import { imageSettings } from '../dockerfile.ts'
import type { Namespaces } from './namespaces.ts'

export interface ImageOptions {
  /** Further names of the current build's image, which is `registry.example/holdfast` with the release as its tag. */
  readonly aliases?: readonly string[]
  /** The directory of a compiled release, which becomes `registry.example/holdfast:released`. */
  readonly release?: string
}

interface Image {
  readonly names: readonly string[]
  readonly layers: readonly string[]
  readonly settings: object
}

/** The chart, the manual and the tests run these in pods. */
const commands = ['sh', 'bash', 'env', 'tini', 'cat', 'date', 'dirname', 'head', 'mv', 'rm', 'sleep', 'xargs']

export function holdfastImage(tag: string): string {
  return `registry.example/holdfast:${tag}`
}

/** Writes `images.tar`, and installs the command `holdfast`. The image with the tag `bad` lacks the program. */
export async function buildImages(namespaces: Namespaces, { aliases = [], release }: ImageOptions): Promise<void> {
  await namespaces.shell(`mkdir -p images/{system,current}; cd images/system
    mkdir -p etc usr/local/bin; echo 'hosts: files dns' >etc/nsswitch.conf
    programs="${commands.map((name) => `/usr/bin/${name}`).join(' ')} ${process.execPath}"
    cp --parents --dereference $programs $(ldd $programs | grep -oP '/\\S+(?= \\(0x)' | xargs realpath -s | sort -u) .
    # The loader needs this to find the libraries that are outside its default directories.
    cp /etc/ld.so.cache etc
    [ -e usr/local/bin/node ] || ln -s '${process.execPath}' usr/local/bin/node
    ln -s /opt/holdfast/build/bundled/cli/main.js usr/local/bin/holdfast
    cd '${root}'; node scripts/pack/copy-program.mjs ~/images/current/opt/holdfast
    ln -s ~/images/current/opt/holdfast/build/bundled/cli/main.js ~/bin/holdfast`)
  const images: Image[] = [
    { names: [holdfastImage(ownRelease), ...aliases], layers: ['system', 'current'], settings: imageSettings },
    { names: [holdfastImage('bad')], layers: ['system'], settings: imageSettings },
    {
      names: ['registry.example/pause:1'],
      layers: ['system'],
      settings: { User: imageSettings.User, Entrypoint: ['/usr/bin/sleep', 'infinity'] },
    },
  ]
  if (release !== undefined) {
    await namespaces.shell(`mkdir -p images/released/opt; cd images/released/opt
      cp -r '${release}' holdfast; chmod +x holdfast/build/bundled/cli/main.js`)
    images.push({ names: [holdfastImage('released')], layers: ['system', 'released'], settings: imageSettings })
  }
  await writeArchive(namespaces, images)
}

/** The archive has the format of `docker save`. */
async function writeArchive(namespaces: Namespaces, images: readonly Image[]): Promise<void> {
  const digests = new Map<string, string>()
  for (const layer of new Set(images.flatMap(({ layers }) => layers))) {
    await namespaces.shell(`tar --create --file images/${layer}.tar --mode a+rX --directory images/${layer} .`)
    const content = readFileSync(namespaces.pathOf(`images/${layer}.tar`))
    digests.set(layer, `sha256:${createHash('sha256').update(content).digest('hex')}`)
  }
  const write = (file: string, value: object): void =>
    writeFileSync(namespaces.pathOf(`images/${file}`), JSON.stringify(value))
  for (const [number, { layers, settings }] of images.entries()) {
    const rootfs = { type: 'layers', diff_ids: layers.map((layer) => digests.get(layer)) }
    write(`${number}.json`, { architecture: 'amd64', os: 'linux', config: settings, rootfs })
  }
  const manifest = images.map(({ names, layers }, number) => ({
    Config: `${number}.json`,
    RepoTags: names,
    Layers: layers.map((layer) => `${layer}.tar`),
  }))
  write('manifest.json', manifest)
  await namespaces.shell('cd images; tar --create --remove-files --file ../images.tar *.json *.tar')
}
