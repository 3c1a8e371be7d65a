//! Each thing that can happen to a file on the mount, with each thing that can happen to the shipped one.

use super::*;
use crate::cloud::Cloud;
use crate::description::{Application, Source};
use std::time::{Duration, SystemTime};

const PATH: &str = "var/in/settings";

#[derive(Debug, Clone, Copy, PartialEq)]
enum OnMount {
    Nothing,
    Saved,
    /// With the size and the time of the copy.
    SavedUnnoticed,
    Removed,
    Link,
    Directory,
    FileAtParent,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Shipped {
    Same,
    Touched,
    Edited,
    Removed,
}

/// The state of the record before the second start.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Record {
    Whole,
    /// As release 0.6.0 has written it.
    Stamps,
    /// The same, and this release has started the site once since.
    Upgraded,
    Lost,
}

struct Scene {
    place: Place,
    application: Application,
    shipped: PathBuf,
    saved: PathBuf,
}

fn write(path: &Path, text: &str, changed: SystemTime) {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, text).unwrap();
    fs::File::open(path).unwrap().set_modified(changed).unwrap();
}

impl Scene {
    fn new(is_release: bool) -> Scene {
        let home = std::env::temp_dir().join(format!("plait-seed-{}", std::process::id()));
        home::remove_tree(&home).unwrap();
        let (app, place) = (home.join("app"), Place::new(home.clone(), "t").unwrap());
        let mut application = Application::of(Source::Directory(app.clone()));
        if is_release {
            (application.cloud, application.writable) = (Some(Cloud::default()), vec!["var".into()]);
        }

        fs::create_dir_all(place.site()).unwrap();
        write(&app.join("index.php"), "", SystemTime::UNIX_EPOCH);
        write(&app.join(PATH), "first", SystemTime::UNIX_EPOCH);
        Scene { place, application, shipped: app.join(PATH), saved: home.join("mount").join(PATH) }
    }

    fn start(&self) -> Vec<String> {
        let (ctx, mount) = (Context::new(self.place.clone(), None).silent(), self.place.home.join("mount"));
        let listing = Listing::of(&self.application, &self.place).unwrap();
        seed(&listing, &self.place, &mount, true, &ctx.step("code", "")).unwrap()
    }

    fn age(&self, record: Record) {
        let path = self.place.site().join("seeded.json");
        match record {
            Record::Whole => {}
            Record::Lost => fs::remove_file(path).unwrap(),
            Record::Stamps | Record::Upgraded => {
                let all: BTreeMap<String, Seeded> =
                    serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
                let stamps: BTreeMap<_, _> = all.iter().map(|(path, it)| (path, it.stamp())).collect();
                fs::write(path, serde_json::to_string(&stamps).unwrap()).unwrap();
            }
        }
    }

    fn change_mount(&self, how: OnMount) {
        let (path, dir) = (&self.saved, self.saved.parent().unwrap());
        let copied = path.metadata().unwrap().modified().unwrap();
        if how != OnMount::Nothing {
            fs::remove_file(path).unwrap();
        }
        match how {
            OnMount::Nothing | OnMount::Removed => {}
            OnMount::Saved => write(path, "saved by the application", SystemTime::now()),
            OnMount::SavedUnnoticed => write(path, "saved", copied),
            OnMount::Link => std::os::unix::fs::symlink("elsewhere", path).unwrap(),
            OnMount::Directory => write(&path.join("inner"), "saved", copied),
            OnMount::FileAtParent => fs::remove_dir(dir).map(|()| write(dir, "saved", copied)).unwrap(),
        }
    }

    fn change_shipped(&self, how: Shipped) {
        let later = SystemTime::UNIX_EPOCH + Duration::from_secs(1);
        match how {
            Shipped::Same => {}
            Shipped::Touched => write(&self.shipped, "first", later),
            Shipped::Edited => write(&self.shipped, "other", later),
            Shipped::Removed => fs::remove_file(&self.shipped).unwrap(),
        }
    }

    /// All that the mount has at the file's path, above it and below it.
    fn mount(&self) -> (Vec<Option<String>>, Option<PathBuf>) {
        let places = [&*self.saved, self.saved.parent().unwrap(), &self.saved.join("inner")];
        (places.map(|path| fs::read_to_string(path).ok()).into(), self.saved.read_link().ok())
    }
}

fn check(is_release: bool, record: Record, on_mount: OnMount, shipped: Shipped) {
    let case = format!("release: {is_release}, {record:?}, {on_mount:?}, {shipped:?}");
    let scene = Scene::new(is_release);
    scene.start();
    scene.age(record);
    scene.change_mount(on_mount);
    if record == Record::Upgraded {
        scene.start();
    }
    scene.change_shipped(shipped);

    let (before, kept) = (scene.mount(), scene.start());
    let knows_the_copy = record != Record::Lost && (record != Record::Stamps || is_release);
    let follows = match (on_mount, shipped) {
        (OnMount::Nothing, Shipped::Edited) => knows_the_copy,
        (OnMount::Removed, Shipped::Edited) => true,
        (OnMount::Removed, Shipped::Touched) => !knows_the_copy,
        (OnMount::Removed, Shipped::Same) => record == Record::Lost,
        _ => false,
    };

    if follows {
        assert_eq!(fs::read(&scene.saved).ok(), fs::read(&scene.shipped).ok(), "{case}");
    } else {
        assert_eq!(scene.mount(), before, "{case}");
    }
    if shipped == Shipped::Edited {
        assert_eq!(kept == [PATH], !follows, "{case}: an edit that does not arrive is reported");
    }
    home::remove_tree(&scene.place.home).unwrap();
}

#[test]
fn only_an_unchanged_copy_follows_the_shipped_file() {
    use OnMount::*;
    for is_release in [false, true] {
        for record in [Record::Whole, Record::Stamps, Record::Upgraded, Record::Lost] {
            for on_mount in [Nothing, Saved, SavedUnnoticed, Removed, Link, Directory, FileAtParent] {
                for shipped in [Shipped::Same, Shipped::Touched, Shipped::Edited, Shipped::Removed] {
                    check(is_release, record, on_mount, shipped);
                }
            }
        }
    }
}
