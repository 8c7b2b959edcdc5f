// Starts the application.

import "./styles/theme.css";
import "./styles/controls.css";
import "./styles/content.css";
import "all-pages";
import { render } from "preact";
import { App } from "./frame/App";

render(<App />, document.getElementById("app") ?? document.body);
