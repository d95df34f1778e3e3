package lockfile

// DownloadAtMost exposes Downloader.download to the tests in package lockfile_test.
var DownloadAtMost = Downloader.download
