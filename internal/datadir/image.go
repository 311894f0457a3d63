package datadir

import (
	"ottla/internal/config"
	"ottla/internal/metadata"
)

// ReadImage returns the metadata in the folder of a node whose quorum does not run, committed or not.
// It changes nothing, and uses only env.FS and env.Now.
func ReadImage(cfg *config.Broker, env Env) (*metadata.Image, error) {
	s, _, err := readSurvivor(cfg, env)
	if err != nil {
		return nil, err
	}
	if s.Damage != nil {
		return nil, s.Damage
	}
	return s.Image, nil
}
