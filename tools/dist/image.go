package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/distribution/reference"
	"github.com/opencontainers/go-digest"
	"github.com/opencontainers/image-spec/specs-go"
	oci "github.com/opencontainers/image-spec/specs-go/v1"
)

// writeImage writes PROGRAM.oci.tar and its SBOM.
func (r release) writeImage(arch, program string) error {
	settings, err := imageConfig(filepath.Join(r.root, "Dockerfile"))
	if err != nil {
		return err
	}
	files, packages, err := r.rootFS(arch, program)
	if err != nil {
		return err
	}
	name, err := reference.ParseNormalizedNamed("ottla:" + strings.ReplaceAll(r.version, "+", "_"))
	if err != nil {
		return fmt.Errorf("the version %s cannot be the tag of an image: %w", r.version, err)
	}
	archive, err := r.layout(name, arch, settings, files).tar(r.date)
	if err != nil {
		return err
	}
	if err := os.WriteFile(program+".oci.tar", archive, 0o644); err != nil {
		return err
	}
	return r.writeSBOM(program+".oci.tar", program, packages)
}

// layout returns the OCI layout of an image with one layer. Docker's classic image store
// reads manifest.json instead.
func (r release) layout(name reference.Named, arch string, settings oci.ImageConfig, files []byte) tree {
	t, v2 := tree{}, specs.Versioned{SchemaVersion: 2}
	short, platform := reference.FamiliarString(name), oci.Platform{OS: "linux", Architecture: arch}
	layer := t.blob(oci.MediaTypeImageLayer, entry{mode: 0o644, content: files})
	config := t.blob(oci.MediaTypeImageConfig, jsonFile(oci.Image{
		Created: &r.date, Platform: platform, Config: settings, History: []oci.History{{Created: &r.date, CreatedBy: "make dist"}},
		RootFS: oci.RootFS{Type: "layers", DiffIDs: []digest.Digest{layer.Digest}},
	}))
	manifest := t.blob(oci.MediaTypeImageManifest, jsonFile(oci.Manifest{
		Versioned: v2, MediaType: oci.MediaTypeImageManifest, Config: config, Layers: []oci.Descriptor{layer},
		Annotations: map[string]string{oci.AnnotationVersion: r.version, oci.AnnotationRevision: r.commit},
	}))
	// containerd finds the short name only under its full form.
	manifest.Platform, manifest.Annotations = &platform, map[string]string{oci.AnnotationRefName: short, "io.containerd.image.name": name.String()}
	t[oci.ImageIndexFile] = jsonFile(oci.Index{Versioned: v2, MediaType: oci.MediaTypeImageIndex, Manifests: []oci.Descriptor{manifest}})
	t[oci.ImageLayoutFile] = jsonFile(oci.ImageLayout{Version: oci.ImageLayoutVersion})
	t["manifest.json"] = jsonFile([]map[string]any{{"Config": blobPath(config), "Layers": []string{blobPath(layer)}, "RepoTags": []string{short}}})
	return t
}

func (t tree) blob(mediaType string, e entry) oci.Descriptor {
	d := oci.Descriptor{MediaType: mediaType, Digest: digest.FromBytes(e.content), Size: int64(len(e.content))}
	t[blobPath(d)] = e
	return d
}

func blobPath(d oci.Descriptor) string {
	return path.Join(oci.ImageBlobsDir, d.Digest.Algorithm().String(), d.Digest.Encoded())
}

func jsonFile(v any) entry {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err) // the types of the specification encode
	}
	return textFile(string(text))
}

// imageConfig reads the settings of the image from the end of the Dockerfile.
func imageConfig(dockerfile string) (oci.ImageConfig, error) {
	c := oci.ImageConfig{Volumes: map[string]struct{}{}, ExposedPorts: map[string]struct{}{}}
	text, err := os.ReadFile(dockerfile)
	if err != nil {
		return c, err
	}
	_, settings, found := strings.Cut(string(text), "\nFROM scratch\nCOPY --from=build /rootfs /\n")
	if !found {
		return c, fmt.Errorf("%s does not copy /rootfs into an empty image", dockerfile)
	}
	for line := range strings.Lines(settings) {
		switch word, rest, _ := strings.Cut(strings.TrimSpace(line), " "); word {
		case "", "#":
		case "ENV":
			c.Env = append(c.Env, rest)
		case "VOLUME":
			c.Volumes[rest] = struct{}{}
		case "EXPOSE":
			c.ExposedPorts[rest+"/tcp"] = struct{}{}
		case "ENTRYPOINT":
			err = json.Unmarshal([]byte(rest), &c.Entrypoint)
		default:
			return c, fmt.Errorf("%s: tools/dist does not know %s", dockerfile, word)
		}
	}
	return c, err
}
