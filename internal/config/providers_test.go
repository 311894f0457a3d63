package config

import (
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

func TestProviders(t *testing.T) {
	const providers = `config.providers=e,f,d
config.providers.e.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
config.providers.f.class=FileConfigProvider
config.providers.d.class=DirectoryConfigProvider
config.providers.d.param.allowed.paths=other,dir
config.providers.e.param.allowlist.pattern=[XY]
broker.rack=`
	files := fstest.MapFS{"dir/one": {Data: []byte("1")}, "all": {Data: []byte("two=2\na\\:b=3")}}
	for value, want := range map[string]string{
		"${e:X}-${d:dir:one}-${f:all:two}": "${e:X}0-1-2", // a provided value is not resolved again
		"${other:X}":                       "${other:X}", "${e:Y}": "the variable is not set", "${f:all:three}": "no such key", "${d:dir:two}": "does not exist",
		"${f:all:a:b}": "3", "${d:dir:../all}": "allowed.paths", "${e:Z}": "allowlist.pattern",
	} {
		b, err := Load(Sources{File: providers + value, Env: []string{"X=${e:X}0"}, ReadFile: func(name string) ([]byte, error) { return files.ReadFile(filepath.ToSlash(name)) }})
		if err != nil {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v, want %s", value, err, want)
			}
			continue
		}
		const key = "listener.name.plaintext.ssl.key.password"
		change, literal := map[string]string{key: value}, value == want
		altered, _ := b.With(change, nil)
		text, _, _ := altered.Value(key)
		if err := b.ValidateBroker(change, true); *b.Rack != want || (err == nil) != literal || (text != "") != literal {
			t.Errorf("%s is %s at the start, want %s; altered it is %q, %v", value, *b.Rack, want, text, err)
		}
	}
}

func TestPlaceholderIsNoSecret(t *testing.T) {
	const providers = "config.providers=e\nconfig.providers.e.class=EnvVarConfigProvider\nssl.key.password="
	for value, refused := range map[string]bool{
		"${e:X}": false, "a$b{c}": false, "${": false,
		"${env:X}": true, "${X}": true, "${e}": true, "${e:X}${f:X}": true,
	} {
		_, err := Load(Sources{File: providers + value, Env: []string{"X=${what a provider gives is text}"}})
		if (err != nil) != refused || refused && (!strings.Contains(err.Error(), "config.providers") || strings.Contains(err.Error(), value)) {
			t.Errorf("%s: %v", value, err)
		}
	}
}
