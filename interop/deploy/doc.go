// Package deploy tests what users install: the container image, the deb package, the Helm
// chart, the alerts and the dashboard. The tests need root on Linux, and run in namespaces of
// their own. So they use the default ports, and reach no other machine or container engine.
package deploy
